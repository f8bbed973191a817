import { homedir, tmpdir, userInfo } from "node:os";
import path from "node:path";
import type { Host } from "@ottla/host";
import { LevelState } from "./level-state.ts";
import { programDirectory } from "./program-directory.ts";
import { makePrivateDirectory } from "./state-directory.ts";

/** Name of the directory that holds the states of all programs of a user. */
const NAME = "ottla-streams";

export interface DefaultStateOptions {
  readonly host: Pick<Host, "disk" | "stores" | "random" | "codecs">;
  /** The id of the stream-processing program, like `application.id` in Kafka Streams. */
  readonly program: string;
  /** The name for this process, which is stored in the state directory if that has no name yet. */
  readonly newName: string;
  /** Called with a text for the log when a damaged state was deleted. */
  readonly onDamaged: (text: string) => void;
}

/**
 * Opens the state of a program without the option `stateDirectory`: in the user's directory for application state, or, if that is not
 * writable, as in many containers, in the temporary directory.
 */
export async function openDefaultState({ host, program, newName, onDamaged }: DefaultStateOptions): Promise<LevelState> {
  let failure: unknown;
  for (const root of stateRootCandidates(process.platform, process.env))
    try {
      await makePrivateDirectory(host, root);
      const directory = programDirectory(root, program);
      return await LevelState.open(host, directory, newName, onDamaged);
    } catch (error) {
      failure = error;
    }
  throw failure;
}

/** Candidates for the directory that holds the states of all programs, the preferred one first.
 * @see https://specifications.freedesktop.org/basedir-spec/latest/ */
export function stateRootCandidates(platform: NodeJS.Platform, env: NodeJS.ProcessEnv): string[] {
  const temporary = path.join(tmpdir(), `${NAME}-${process.getuid?.() ?? "state"}`);
  const { XDG_STATE_HOME: xdg = "", LOCALAPPDATA: local = "" } = env;
  if (platform === "win32") return [...(local === "" ? [] : [path.join(local, NAME)]), temporary];
  if (platform !== "darwin" && path.isAbsolute(xdg)) return [path.join(xdg, NAME), temporary];
  const home = homeOf(env);
  const subdirectories = platform === "darwin" ? ["Library", "Application Support"] : [".local", "state"];
  return path.isAbsolute(home) ? [path.join(home, ...subdirectories, NAME), temporary] : [temporary];
}

/**
 * The home directory; empty if there is none. Under sudo it is read from passwd, because HOME may still be that of the user who ran sudo.
 */
function homeOf(env: NodeJS.ProcessEnv): string {
  try {
    return env["SUDO_UID"] === undefined ? homedir() : userInfo().homedir;
  } catch {
    return ""; // in a container, the uid may have no passwd entry
  }
}
