// What the tea shop writes. An order's number decides everything about it, so a test knows what to expect.
import { seeded } from "../../test/support/seeded.ts";

export const CUSTOMERS = 5000;

const cities = ["Leeds", "Lyon", "Köln", "Porto", "Gdańsk", "İzmir", "Malmö", "Utrecht"] as const;
const firstNames = ["Ann", "Bilal", "Chloé", "Dmytro", "Eva", "Femi", "Greta", "Hugo", "Inês", "Jonas", "Kasia"] as const;
const lastNames = ["Adeyemi", "Berg", "Costa", "Dubois", "Evans", "Fischer", "Nowak", "Yılmaz", "de Vries"] as const;
const goods = [
  { sku: "assam-250", price: 7.5 },
  { sku: "sencha-100", price: 9.2 },
  { sku: "earl-grey-50", price: 4.8 },
  { sku: "teapot-blue", price: 34 },
  { sku: "strainer", price: 6.1 },
] as const;

/** Like most real events, it starts with fields that tell a reader nothing. */
export interface Order {
  readonly eventId: string;
  readonly type: "shop.order.placed.v1";
  readonly orderId: number;
  readonly customer: string;
  readonly status: string;
  readonly total: number;
  readonly currency: "EUR";
  readonly shipping: { readonly city: string; readonly express: boolean };
  readonly items: readonly { sku: string; quantity: number; price: number }[];
}

export function orderOf(number: number): Order {
  const below = seeded(number);
  const hex = (digits: number): string => (16 ** digits + below(16 ** digits)).toString(16).slice(1);
  const first = below(goods.length);
  const items = goods.slice(first, first + 1 + below(3)).map(({ sku, price }) => ({ sku, quantity: 1 + below(3), price }));
  const customer = customerOf(below(CUSTOMERS));
  return {
    eventId: `${hex(4)}${hex(4)}-${hex(4)}-4${hex(3)}-a${hex(3)}-${hex(6)}${hex(6)}`,
    type: "shop.order.placed.v1",
    orderId: 4_000_000 + number,
    customer: customer.id,
    status: pick(["paid", "paid", "paid", "pending", "on-hold"], below(5)),
    total: Math.round(items.reduce((sum, { quantity, price }) => sum + quantity * price, 0) * 100) / 100,
    currency: "EUR",
    shipping: { city: customer.city, express: below(4) === 0 },
    items,
  };
}

export function customerOf(number: number): { id: string; name: string; city: string } {
  return { id: `customer-${1000 + number}`, name: `${pick(firstNames, number)} ${pick(lastNames, number)}`, city: pick(cities, number) };
}

export function paymentOf({ orderId, customer, total }: Order): { key: string; value: string } {
  // A comma instead of a point: the kind of mistake that ends as a dead letter.
  const amount = orderId % 97 === 0 ? total.toFixed(2).replace(".", ",") : total;
  return { key: customer, value: JSON.stringify({ orderId, amount, method: pick(["card", "card", "paypal", "sepa"], orderId) }) };
}

export function clicksOf({ items }: Order): { value: string }[] {
  return items.map(({ sku }) => ({ value: `GET /tea/${sku} 200` }));
}

export function shipmentOf({ orderId, shipping, items }: Order): Record<string, unknown> {
  const weightGrams = items.reduce((sum, { quantity }) => sum + 180 * quantity, 90);
  const carrier = pick(["DHL", "UPS", "POSTNL"], orderId);
  return { orderId, carrier, city: shipping.city, weightGrams, trackingCode: `${carrier}-${(orderId * 7919).toString(36).toUpperCase()}` };
}

const firstShipmentFields = [
  { name: "orderId", type: "int" },
  { name: "carrier", type: { type: "enum", name: "Carrier", symbols: ["DHL", "UPS", "POSTNL"] } },
  { name: "city", type: "string" },
  { name: "weightGrams", type: "int" },
];

/** Two versions of an Avro schema. */
export const shipmentSchemas = [
  firstShipmentFields,
  [...firstShipmentFields, { name: "trackingCode", type: "string", default: "", doc: "Empty until the carrier has the parcel" }],
].map((fields) => ({ type: "record", name: "Shipment", namespace: "shop", fields }));

function pick<T>(choices: readonly [T, ...T[]], number: number): T {
  return choices[number % choices.length] ?? choices[0];
}
