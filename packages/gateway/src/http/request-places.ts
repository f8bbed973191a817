import type { IncomingMessage } from "node:http";
import { ProtocolError } from "@ottla/protocol";
import { FairShares } from "../fair-shares.ts";

/** Limits the requests in progress, with a fair share for each user. */
export class RequestPlaces {
  readonly #shares: FairShares;
  readonly #refusal: string;

  /** @param limit the most places of one user
   * @param refusal the message for a request that finds no place */
  constructor(limit: number, refusal: string) {
    this.#shares = new FairShares(limit);
    this.#refusal = refusal;
  }

  /** Takes a place until the result is disposed.
   * @throws ProtocolError BROKER_NOT_AVAILABLE */
  take(owner: string): Disposable {
    if (!this.#shares.hasRoom(owner, 1)) throw new ProtocolError("BROKER_NOT_AVAILABLE", this.#refusal);
    return this.#shares.hold(owner, 1);
  }

  /** Runs a login. Its user is not known yet, and a wrong password is answered late, so it takes a place of its address.
   * @throws ProtocolError BROKER_NOT_AVAILABLE */
  async whileLoggingIn<T>({ socket }: IncomingMessage, logIn: () => Promise<T>): Promise<T> {
    using _ = this.take(`Address:${socket.remoteAddress}`);
    return await logIn();
  }
}
