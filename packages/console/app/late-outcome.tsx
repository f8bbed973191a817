import { render } from "preact";
import { failureText } from "./outcome.ts";

/**
 * Follows an action whose dialog was closed before the answer came, because a request that was sent cannot be taken back. The notice is
 * outside of the pages, so it stays when the user goes to another one.
 * @param title that of the dialog
 */
export function showLateOutcome(title: string, action: Promise<void>): void {
  const list = document.querySelector(".late-outcomes") ?? document.body.appendChild(document.createElement("aside"));
  list.className = "late-outcomes";
  const place = list.appendChild(document.createElement("div"));
  const show = (text: string): void => {
    // A notice that was dismissed while the request was under way returns with the outcome.
    list.append(place);
    render(
      <p role="alert">
        <b>{title}:</b> {text}{" "}
        <button type="button" class="small" onClick={() => place.remove()}>
          Dismiss
        </button>
      </p>,
      place,
    );
  };
  show("The request was already sent, so it may still be applied.");
  void action.then(
    () => show("The request was applied after you closed the dialog."),
    (error: unknown) => show(failureText(error)),
  );
}
