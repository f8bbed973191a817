/** The range of versions of Ottla's own gRPC protocol that this build supports. */
export const PROTOCOL_VERSIONS = { min: 1, max: 1 } as const;
