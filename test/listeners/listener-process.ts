import { join } from "node:path";
import { nodeHost } from "@ottla/host";
import { NodeProcess } from "../rigs/node-process.ts";
import { temporaryDirectory } from "../command/ottla.ts";
import { RawClient } from "./raw-client.ts";

/** A node in a process and a directory of its own, and clients that connect to it. */
export class ListenerProcess implements AsyncDisposable {
  readonly process: NodeProcess;
  readonly dataDir: string;
  readonly #networks: { close(): Promise<void> }[] = [];
  readonly #directory: { [Symbol.asyncDispose](): Promise<void> };

  private constructor(process: NodeProcess, dataDir: string, directory: { [Symbol.asyncDispose](): Promise<void> }) {
    this.process = process;
    this.dataDir = dataDir;
    this.#directory = directory;
  }

  static async start(settings: Record<string, string> = {}): Promise<ListenerProcess> {
    const directory = await temporaryDirectory();
    const dataDir = join(directory.path, "data");
    const process = await NodeProcess.start({ dataDir, settings: { "grpc.listeners": "127.0.0.1:0", ...settings } });
    return new ListenerProcess(process, dataDir, directory);
  }

  get address(): string {
    const [address] = this.process.bootstrap;
    if (address === undefined) throw new Error("The node has no gRPC listener");
    return address;
  }

  get port(): number {
    return Number(this.address.slice(this.address.lastIndexOf(":") + 1));
  }

  /** A client with a connection of its own. */
  client(): RawClient {
    const { network } = nodeHost();
    this.#networks.push(network);
    return new RawClient(network, this.address);
  }

  async residentBytes(): Promise<number> {
    const response = await fetch(`http://${this.process.http}/metrics`);
    return Number(/^process_resident_memory_bytes (\d+)$/m.exec(await response.text())?.[1]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#networks.map((network) => network.close()));
    await this.process.kill();
    await this.#directory[Symbol.asyncDispose]();
  }
}
