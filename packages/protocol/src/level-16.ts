/**
 * Whether a node of the cluster may lack the fields that metadata.version 17 has added. Their facts must then be stored and sent in the
 * earlier forms, which docs/internals/formats/controller-log.md lists. Readers accept both forms at every level.
 */
export function needsLevel16Forms(metadataVersion: number): boolean {
  return metadataVersion < 17;
}
