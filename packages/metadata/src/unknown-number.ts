/**
 * The `lastEnded` with which a partition's leader asks the controllers about a transaction whose number it does not know. Nodes of different
 * builds exchange this value, so it must never change.
 */
export const UNKNOWN_TRANSACTION_NUMBER = 2 ** 31 - 1;
