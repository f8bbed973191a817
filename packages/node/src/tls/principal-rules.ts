import { compileRulePattern } from "@ottla/broker";
import type { Logger } from "@ottla/host";
import { ConfigError, type ConfigProblem, type LoadedConfig, type PrincipalRule } from "@ottla/settings";

const SETTING = "ssl.principal.mapping.rules";

/**
 * Checks the patterns of `ssl.principal.mapping.rules`. Earlier builds accepted some patterns that RE2 cannot compile. A node that has
 * already run with such a pattern still starts, so that its other clients are served. It logs an error, and refuses the clients whose
 * certificates reach that rule.
 * @param isNew whether the node has not joined a cluster yet
 * @throws ConfigError listing the patterns that cannot be compiled
 */
export function checkPrincipalRules({ config, entries }: LoadedConfig, isNew: boolean, logger: Logger): void {
  const rulesBySetting = new Map<string, readonly PrincipalRule[] | undefined>([[SETTING, config.sslPrincipalMappingRules]]);
  for (const [listener, own] of config.ofListeners)
    rulesBySetting.set(`listener.name.${listener}.${SETTING}`, own.sslPrincipalMappingRules);
  const problems: ConfigProblem[] = [];
  for (const [name, rules = []] of rulesBySetting) {
    for (const rule of rules) {
      const compiled = compileRulePattern(rule);
      if (!("problem" in compiled)) continue;
      const { value = "", where = "" } = entries.get(name) ?? {};
      // The text continues a sentence that begins with the name and value of the setting.
      const text = `has the pattern ${rule.pattern}, which ${compiled.problem}`;
      if (isNew || !wasAcceptedBefore(rule)) problems.push({ name, value, source: where, text });
      else logger.error({}, `${name}=${value} (${where}) ${text}. Clients are refused unless an earlier rule matches their certificate`);
    }
  }
  if (problems.length > 0) throw new ConfigError(problems);
}

/** Earlier builds checked the patterns as regular expressions of JavaScript. */
function wasAcceptedBefore({ pattern }: PrincipalRule): boolean {
  try {
    RegExp(pattern);
    return true;
  } catch {
    return false;
  }
}
