import type { DeriveKey, Host } from "@ottla/host";
import { credentialChanges, type pb } from "@ottla/protocol";
import type { InitialUser } from "@ottla/settings";
import type { Proposer } from "../commands/proposer.ts";
import type { State } from "../state/state.ts";
import { alterCredential } from "./alter-users.ts";

interface InitialUsersOptions {
  readonly host: Pick<Host, "random"> & { readonly deriveKey: DeriveKey };
  readonly users: readonly InitialUser[];
  readonly state: State;
  readonly proposer: Proposer;
}

/** Creates the users of `sasl.initial.users` while the cluster has no users, so that an administrator can log in and create the others. */
export class InitialUsers {
  readonly #options: InitialUsersOptions;
  /** Set while the keys of the users are being derived from their passwords, so that a later tick does not start that again. */
  #changes: Promise<pb.CredentialChange[]> | null = null;

  constructor(options: InitialUsersOptions) {
    this.#options = options;
  }

  /** Called several times a second while this controller leads. */
  tick(): void {
    const { host, users, state, proposer } = this.#options;
    const needsUsers = (): boolean => state.credentials.userCount === 0;
    if (users.length === 0 || this.#changes !== null || !needsUsers()) return;
    this.#changes = Promise.all(users.map((user) => credentialChanges(host, user))).then((changes) => changes.flat());
    void this.#changes.then((changes) => {
      this.#changes = null;
      if (!proposer.leading) return;
      // Queues the change for the controllers' log.
      proposer.decide((entry) => {
        if (needsUsers()) for (const change of changes) alterCredential(entry, change);
      });
    });
  }
}
