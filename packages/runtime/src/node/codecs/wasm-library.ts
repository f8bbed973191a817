export interface WasmMemory {
  readonly buffer: ArrayBuffer;
}

/** The types of Node.js lack this global. */
declare const WebAssembly: {
  readonly Module: new (binary: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: unknown };
};

/** An instance with more memory is not reused. */
const MAX_KEPT_BYTES = 32 << 20;

/**
 * A WebAssembly module and its current instance. The memory of an instance never shrinks, and a call that fails leaks what it has
 * allocated, so the instance is replaced after a large input or an error. The JavaScript that comes with the module cannot do that.
 */
export class WasmLibrary<Exports extends { readonly memory: WasmMemory }> {
  readonly #module: object;
  #instance: Exports | null = null;

  constructor(binary: Uint8Array) {
    this.#module = new WebAssembly.Module(binary);
  }

  use<T>(call: (exports: Exports) => T): T {
    const instance = this.#instance ?? (new WebAssembly.Instance(this.#module).exports as Exports);
    this.#instance = null;
    const result = call(instance);
    if (instance.memory.buffer.byteLength <= MAX_KEPT_BYTES) this.#instance = instance;
    return result;
  }
}

export function copyIn(memory: WasmMemory, at: number, data: Uint8Array): void {
  new Uint8Array(memory.buffer).set(data, at);
}

export function copyOut(memory: WasmMemory, at: number, length: number): Buffer {
  return Buffer.from(new Uint8Array(memory.buffer, at, length));
}
