/** Counts the open client connections of a test cluster, so that the cluster can wait for clients to disconnect before it closes. */
export class OpenClients {
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  track({ closed }: { readonly closed: Promise<unknown> }): void {
    this.#count++;
    void closed.then(() => this.#count--);
  }
}
