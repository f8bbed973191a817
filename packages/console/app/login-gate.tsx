import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Loading } from "./components.tsx";
import { entranceOf, type LoginChoice } from "./entrance.ts";
import { LogIn, rememberedUser, rememberUser } from "./log-in.tsx";
import { useSight } from "./sight.ts";
import { type AuthState, couldLogIn, nameOf } from "./visitor.ts";

interface LoginGateProps {
  readonly visitor: AuthState;
  readonly choice: LoginChoice;
  /** The page that the URL names. */
  readonly children: ComponentChildren;
  skip(): void;
  /** Asks the node again who the user is. */
  identify(): void;
}

/** Shows the login form in place of a page. The URL stays as it is, so a login leads to the page that was asked for. */
export function LoginGate({ visitor, choice, children, skip, identify }: LoginGateProps): JSX.Element {
  const { user, proof } = visitor;
  useEffect(() => {
    if (user !== null && proof !== "certificate") rememberUser(user);
  }, [user, proof]);
  const endedUser = couldLogIn(visitor) ? rememberedUser() : null;
  const entrance = entranceOf(visitor, useSight(), endedUser === null ? choice : "wanted");
  // Removing the page would discard what has been typed into its dialog.
  const keepsPage = endedUser !== null && document.querySelector("main dialog[open]:not(.session-ended)") !== null;
  const skipLogin = (): void => {
    rememberUser(null);
    skip();
  };
  return (
    <>
      {entrance === "pages" || keepsPage ? children : null}
      {keepsPage ? (
        <LoginOverDialog endedUser={endedUser} resume={identify} />
      ) : entrance === "login" || entrance === "optional-login" ? (
        <LogIn endedUser={endedUser} loggedIn={() => location.reload()} skip={entrance === "login" ? undefined : skipLogin} />
      ) : (
        <Loading when={entrance === "loading"} />
      )}
    </>
  );
}

/** Covers the page and its open dialog until somebody has logged in. Only the same user gets them back. */
function LoginOverDialog({ endedUser, resume }: { endedUser: string; resume(): void }): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  const show = (): void => element.current?.showModal();
  useEffect(show, []);
  return (
    <dialog ref={element} class="session-ended" aria-label="Log in" onCancel={(event) => event.preventDefault()} onClose={show}>
      <LogIn endedUser={endedUser} loggedIn={(user) => (user === endedUser ? resume() : location.reload())}>
        What you have typed is kept if you log in as {nameOf(endedUser)}.
      </LogIn>
    </dialog>
  );
}
