/**
 * Replaces what looks like a credential in a text that a user has written, before a message quotes it: a private key, the `user:password@`
 * and the query of a URL, and whatever follows a name such as `password=`. Clients choose some of these texts, so each pattern
 * must take linear time.
 */
export function withoutCredentials(text: string): string {
  return text
    .replace(/-----BEGIN [A-Z ]*PRIVATE KEY.*/s, "[hidden]")
    // Only a colon before the first @ marks a password. So a list of voters, `1@a:9095,2@b:9095`, stays as it is.
    .replace(/^(\s*\w+:\/\/|(?=[^@:]*:[^@]*@)).*@/s, "$1[hidden]@")
    .replace(/:\/\/[^/@,\s]+@/g, "://[hidden]@")
    .replace(/\?[\w-]+=.*/s, "?[hidden]")
    .replace(/(password|passphrase|secret|token|key|jaas\.config|users)(\s*=\s*).*/is, "$1$2[hidden]");
}

/** Cuts a text off where it stops being a name, before a message quotes it. In `ann:secret` or `password secret`, the rest may be a secret. */
export function onlyName(text: string): string {
  return text.replace(/[^\p{L}\d_.@-].*/su, "…");
}
