export interface Order {
  readonly id: number;
  readonly customer: string;
  readonly total: number;
  readonly note: string;
}

export interface TextRecord {
  readonly key: string;
  readonly value: string;
}

export const CUSTOMERS = 1_000;
/** It makes an order about 100 bytes of JSON. */
const NOTE = "Leave the parcel with the neighbor next door";

export function orders(count: number): Order[] {
  return Array.from({ length: count }, (_, id) => ({ id, customer: `customer-${id % CUSTOMERS}`, total: (id * 101) % 200, note: NOTE }));
}

export function asText(order: Order): TextRecord {
  return { key: order.customer, value: JSON.stringify(order) };
}

export function parseOrder(value: unknown): Order {
  return JSON.parse(String(value));
}

export function asCsv(all: readonly Order[]): string {
  return `id,customer,total,note\n${all.map((order) => `${Object.values(order).join(",")}\n`).join("")}`;
}

export function chunks<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
}
