import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { messageOf, post, RequestError, textOf } from "./api.ts";
import { CommandLine, ErrorMessage } from "./components.tsx";
import { preference, setPreference } from "./preferences.ts";
import { shellQuote } from "./shell.ts";
import { type AuthState, nameOf } from "./visitor.ts";

/** Who has last logged in here and not logged out. If the node no longer knows this user, the session has ended. */
export function rememberedUser(): string | null {
  return preference("user");
}

export function rememberUser(user: string | null): void {
  setPreference("user", user);
}

/** Shows the user's name and a logout button; or, if the node has an authorizer and logging in is optional, a login button. */
export function LoginStatus({ visitor, logIn }: { visitor: AuthState; logIn: (() => void) | undefined }): JSX.Element | null {
  const [hasFailed, setFailed] = useState(false);
  const logOut = async (): Promise<void> => {
    await post("api/logout", "{}");
    rememberUser(null);
    location.reload();
  };
  if (visitor.user === null)
    return logIn === undefined ? null : (
      <div class="visitor">
        <button type="button" class="small" onClick={logIn}>
          Log in
        </button>
      </div>
    );
  // A browser sends its certificate with every request, so such a user cannot log out.
  return (
    <div class="visitor">
      {hasFailed ? <span role="alert">The logout has failed.</span> : null}
      {nameOf(visitor.user)}
      {visitor.proof === "certificate" ? null : (
        <button type="button" class="small" onClick={() => void logOut().catch(() => setFailed(true))}>
          Log out
        </button>
      )}
    </div>
  );
}

interface LogInProps {
  /** The principal whose session has ended, if that is the reason for the form. */
  readonly endedUser: string | null;
  /** More to say about the ended session. */
  readonly children?: ComponentChildren;
  /** Left out if there is nothing to see without a login. */
  readonly skip?: (() => void) | undefined;
  loggedIn(user: string): void;
}

/** The login form, for a user name and password or for a token. */
export function LogIn({ endedUser, children, skip, loggedIn }: LogInProps): JSX.Element {
  const [usesToken, setUsesToken] = useState(false);
  const [user, setUser] = useState(nameOf(endedUser ?? ""));
  const [secret, setSecret] = useState("");
  const [error, setError] = useState<string | null>(null);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    setError(null);
    try {
      const response = await post("api/login", JSON.stringify(usesToken ? { token: secret } : { user, password: secret }));
      loggedIn((JSON.parse(await textOf(response)) as { user: string }).user);
    } catch (cause) {
      const wrong = usesToken ? "The token is not valid, or has expired." : "The user name or the password is wrong.";
      setError(cause instanceof RequestError && cause.status === 401 ? wrong : messageOf(cause));
    }
  };
  const toggleMethod = (): void => {
    setUsesToken(!usesToken);
    setSecret("");
    setError(null);
  };
  const credentials = usesToken ? "-H 'Authorization: Bearer TOKEN'" : `-u ${shellQuote(user || "ann")}`;
  return (
    <form class="log-in" aria-label="Log in" onSubmit={(event) => void submit(event)}>
      <h1>Log in</h1>
      {endedUser === null ? (
        <p class="quiet">This cluster is secured. What you can see depends on your permissions.</p>
      ) : (
        <p role="status">Your session has ended. {children}</p>
      )}
      {usesToken ? null : (
        <label>
          User
          <input required autocomplete="username" value={user} onInput={(event) => setUser(event.currentTarget.value)} />
        </label>
      )}
      <label>
        {usesToken ? "Token" : "Password"}
        <input
          required
          type="password"
          autocomplete={usesToken ? "off" : "current-password"}
          value={secret}
          onInput={(event) => setSecret(event.currentTarget.value)}
        />
      </label>
      <ErrorMessage text={error} />
      <div class="buttons">
        {skip === undefined ? null : (
          <button type="button" onClick={skip}>
            Continue without logging in
          </button>
        )}
        <button type="button" onClick={toggleMethod}>
          {usesToken ? "Use a password" : "Use a token"}
        </button>
        <button type="submit" class="main">
          Log in
        </button>
      </div>
      <CommandLine text={`curl ${credentials} ${shellQuote(new URL("api/", location.href).href)}`} />
    </form>
  );
}
