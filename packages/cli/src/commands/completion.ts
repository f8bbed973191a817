import { Argument, Command } from "commander";
import type { CommandContext } from "../invocation.ts";
import { type CompletionWords, nameKindByOption, completionsByCommand, type NameKind } from "./offered-words.ts";

/**
 * The script for PowerShell. It gets every completion from `ottla complete line`; the other scripts run `ottla complete` only for topic and
 * group names.
 */
const POWERSHELL = `Register-ArgumentCompleter -Native -CommandName ottla -ScriptBlock {
  param($wordToComplete, $commandAst, $cursorPosition)
  ottla complete line ($cursorPosition - $commandAst.Extent.StartOffset) "$commandAst" 2>$null | ForEach-Object {
    [System.Management.Automation.CompletionResult]::new($_, $_, 'ParameterValue', $_)
  }
}
`;

/**
 * `ottla completion` prints a shell completion script. The scripts are generated from the command definitions, so they are always up to
 * date.
 */
export function completionCommand({ terminal }: CommandContext, program: Command): Command {
  return new Command("completion")
    .addArgument(new Argument("<shell>").choices(["bash", "zsh", "fish", "powershell"]))
    .action(async (shell: "bash" | "zsh" | "fish" | "powershell") => {
      // For each command path, such as "topic create": the fixed `words` to offer, and in `names` whether to offer names of topics or of
      // groups too.
      const offered = completionsByCommand(program);
      await terminal.write(shell === "powershell" ? POWERSHELL : shell === "fish" ? fish(offered) : bash(offered, shell === "zsh"));
    });
}

/**
 * The script for bash and zsh. It takes the first two words that are not options as the command path, and falls back to the first word
 * alone. It asks `ottla complete` for names of topics or groups only if the command or the preceding option takes one, and the current word
 * is not an option.
 */
function bash(offered: ReadonlyMap<string, CompletionWords>, zsh: boolean): string {
  const line = ([path, { words, names }]: [string, CompletionWords]): string =>
    `"${path}") words="${words.join(" ")}" names="${names ?? ""}" ;;`;
  return `${zsh ? "autoload -Uz +X compinit bashcompinit\n(( $+functions[compdef] )) || compinit\nbashcompinit\n" : ""}_ottla() {
  local typed="" word words="" names=""
  for word in "\${COMP_WORDS[@]:1:$((COMP_CWORD - 1))}"; do
    case "$word" in -*) ;; *) case "$typed" in "") typed="$word" ;; *" "*) ;; *) typed="$typed $word" ;; esac ;; esac
  done
  case "$typed" in
${[...offered].map((one) => `    ${line(one)}`).join("\n")}
    *) case "\${typed%% *}" in
${[...offered]
  .filter(([path]) => path !== "" && !path.includes(" "))
  .map((one) => `      ${line(one)}`)
  .join("\n")}
      esac ;;
  esac
  case "$word" in ${[...nameKindByOption].map(([option, kind]) => `${option}) words="" names=${kind} ;;`).join(" ")} esac
  case "$names:\${COMP_WORDS[COMP_CWORD]}" in
    :* | *:-*) ;;
    *) words="$words $(ottla complete "$names" "\${COMP_WORDS[@]:1:$((COMP_CWORD - 1))}" 2>/dev/null)" ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _ottla ottla
`;
}

/**
 * The script for fish: one `complete` line for each word of each command path, and one that offers names of topics or groups if the command
 * takes them.
 */
function fish(offered: ReadonlyMap<string, CompletionWords>): string {
  const lines = ["complete -c ottla -f"];
  const namesOf = (kind: NameKind): string => `-a '(ottla complete ${kind} (commandline -opc)[2..] 2>/dev/null)'`;
  for (const [path, { words, names }] of offered) {
    const condition =
      path === ""
        ? "__fish_use_subcommand"
        : path
            .split(" ")
            .map((part) => `__fish_seen_subcommand_from ${part}`)
            .join("; and ");
    const nonOptions = words.filter((word) => !word.startsWith("--"));
    for (const word of words) {
      const kind = nameKindByOption.get(word);
      const option = `-l ${word.slice(2)}${kind === undefined ? "" : ` -x ${namesOf(kind)}`}`;
      lines.push(
        word.startsWith("--")
          ? `complete -c ottla -n "${condition}" ${option}`
          : `complete -c ottla -n "${condition}; and not __fish_seen_subcommand_from ${nonOptions.join(" ")}" -a ${word}`,
      );
    }
    if (names !== null) lines.push(`complete -c ottla -n "${condition}" ${namesOf(names)}`);
  }
  return `${lines.join("\n")}\n`;
}
