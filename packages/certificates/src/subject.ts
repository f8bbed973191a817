/** The node or client that a certificate identifies. */
export type Subject = NodeSubject | { readonly kind: "client"; readonly name: string };

export interface NodeSubject {
  readonly kind: "node";
  readonly id: number;
  /** Host names and addresses at which clients and other nodes reach it. */
  readonly hosts: readonly string[];
  /** Set for a node that is only a broker, so that its certificate cannot be used to impersonate a controller. */
  readonly role?: "broker";
}
