import type { ObjectStoreFactory } from "@ottla/host";
import type { MachineClock } from "./machine-clock.ts";

/** The object stores as a process sees them: it gets no response while it is frozen. */
export function machineObjectStores(stores: ObjectStoreFactory, clock: MachineClock): ObjectStoreFactory {
  const whenThawed = async <T>(request: Promise<T>): Promise<T> => {
    try {
      return await request;
    } finally {
      await clock.whenResumed;
    }
  };
  return {
    open(url) {
      const store = stores.open(url);
      return {
        url: store.url,
        put: (key, parts, signal) => whenThawed(store.put(key, parts, signal)),
        get: (key, range, signal) => whenThawed(store.get(key, range, signal)),
        remove: (keys, signal) => whenThawed(store.remove(keys, signal)),
        async *list(prefix, after, signal) {
          const objects = store.list(prefix, after, signal)[Symbol.asyncIterator]();
          for (let next = await whenThawed(objects.next()); next.done !== true; next = await whenThawed(objects.next())) yield next.value;
        },
        close: () => store.close(),
      };
    },
  };
}
