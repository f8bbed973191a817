import type { ComponentChildren, JSX, Ref } from "preact";

export interface Heading {
  readonly title: string;
  /** Numbers are aligned to the right. */
  readonly isNumber?: boolean;
  /** A phone has room for the first column and about two more. */
  readonly hidesOnPhone?: boolean;
}

interface Props {
  readonly label: string;
  /** With `stacks` a phone shows the cells of a row below each other, for rows with much text. */
  readonly kind?: "stacks" | "sorted";
  readonly columns: readonly (Heading & {
    readonly sort?: "ascending" | "descending" | undefined;
    readonly onClick?: (() => void) | undefined;
  })[];
  readonly regionRef?: Ref<HTMLDivElement>;
  readonly footer?: ComponentChildren;
  /** The rows. */
  readonly children: ComponentChildren;
}

export function Table({ label, kind, columns, regionRef = null, footer, children }: Props): JSX.Element {
  return (
    <div ref={regionRef} class={`scrolls ${kind ?? ""}`} tabIndex={0} role="region" aria-label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" class={classOf(column)} aria-sort={column.sort}>
                {column.onClick === undefined ? (
                  column.title
                ) : (
                  <button type="button" onClick={column.onClick}>
                    {column.title}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
      {footer}
    </div>
  );
}

export function classOf({ isNumber, hidesOnPhone }: Heading): string {
  return `${isNumber === true ? "number" : ""} ${hidesOnPhone === true ? "hides-on-phone" : ""}`.trim();
}
