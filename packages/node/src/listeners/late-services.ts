import { type Service, type Session, sessionRejection } from "@ottla/host";

/**
 * Services for a listener that opens before the broker or controller that implements them exists. They refuse with BROKER_NOT_AVAILABLE
 * until `serve` provides the real ones.
 */
export class LateServices {
  readonly services: readonly Service[];
  readonly #real = new Map<string, Service>();

  constructor(names: readonly string[]) {
    this.services = names.map((name) => ({ name, accept: (session: Session) => this.#accept(name, session) }));
  }

  serve(services: readonly Service[]): void {
    for (const service of services) this.#real.set(service.name, service);
  }

  #accept(name: string, session: Session): ReturnType<Service["accept"]> {
    const service = this.#real.get(name);
    if (!service) throw sessionRejection("BROKER_NOT_AVAILABLE", "This node is still starting; try again");
    return service.accept(session);
  }
}

/** Stand-ins for services of another listener of this node. They refuse every session with a message that names the right address. */
export function rejectMisdirected(names: readonly string[], message: () => string): Service[] {
  return names.map((name) => ({
    name,
    accept() {
      throw sessionRejection("UNSUPPORTED_ENDPOINT_TYPE", message());
    },
  }));
}
