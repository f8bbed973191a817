import { errorLogger } from "@ottla/host";

const checked = new WeakSet<object>();

/** Calls {@link checkInstance} for the first instance of each class. */
export function checkInstanceOnce(instance: object): void {
  const prototype: object = Object.getPrototypeOf(instance);
  if (checked.has(prototype)) return;
  checkInstance(instance);
  checked.add(prototype);
}

/**
 * State keeps the data of an instance, but not its class. A program may rebuild the instance from that, and one that calls a lost method
 * fails.
 * @throws TypeError if the loss would go unnoticed, and give wrong results
 */
function checkInstance(instance: object): void {
  const members = inheritedMembers(instance);
  if (members.length === 0) return;
  const name = instance.constructor.name;
  const fix = "use plain objects, arrays, Date, Map, Set, BigInt or Buffer as state, or pass a codec";
  if (!("toJSON" in instance) && (members.some(({ get }) => get !== undefined) || Object.keys(instance).length === 0))
    throw new TypeError(`JSON cannot store an instance of ${name}, whose getters or hidden fields would be lost: ${fix}`);
  errorLogger.error({}, `State keeps an instance of ${name} only as its JSON, so later records find it without its methods: ${fix}`);
}

/** The methods and accessors that an instance has from its classes. */
function inheritedMembers(instance: object): PropertyDescriptor[] {
  const prototype: object = Object.getPrototypeOf(instance);
  if (Object.getPrototypeOf(prototype) === null) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype)).filter(([name]) => name !== "constructor");
  return [...own.map(([, member]) => member), ...inheritedMembers(prototype)];
}

/** Checks a value that was written as plain JSON, in which a Map or a Set becomes `{}`.
 * @throws TypeError if entries are lost that way */
export function checkNoCollection(value: unknown, topic: string): void {
  if (typeof value !== "object" || value === null || "toJSON" in value) return;
  // Unlike instanceof, the tag also recognizes values from the sandbox of a test runner.
  const { [Symbol.toStringTag]: tag, size } = value as Partial<Map<unknown, unknown>>;
  if ((tag === "Map" || tag === "Set") && size !== 0)
    throw new TypeError(`"${topic}" gets plain JSON, in which a ${tag} loses its entries: convert it with map first, as in [...values]`);
  for (const field of Object.values(value)) checkNoCollection(field, topic);
}
