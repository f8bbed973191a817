import { compileRulePattern } from "@ottla/broker";
import { ConfigError, type ConfigProblem, type LoadedConfig, type PrincipalRule } from "@ottla/settings";

const SETTING = "ssl.principal.mapping.rules";

/**
 * Checks the patterns of `ssl.principal.mapping.rules`.
 * @throws ConfigError listing the patterns that cannot be compiled
 */
export function checkPrincipalRules({ config, entries }: LoadedConfig): void {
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
      problems.push({ name, value, source: where, text });
    }
  }
  if (problems.length > 0) throw new ConfigError(problems);
}
