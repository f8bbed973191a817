import { patternTypes, WILDCARD, type pb } from "@ottla/protocol";

/** Whether an ACL matches a filter. As in Kafka, the pattern type `match` selects every ACL that applies to the named resource. */
export function matchesFilter(filter: pb.AclFilter, acl: pb.Acl): boolean {
  return (
    matchesField(filter.resourceType, acl.resourceType) &&
    matchesField(filter.principal, acl.principal) &&
    matchesField(filter.host, acl.host) &&
    matchesField(filter.operation, acl.operation) &&
    matchesField(filter.deny, acl.deny) &&
    matchesPattern(filter, acl)
  );
}

/** The one ACL that a fully specified filter can match; null if the filter can match several. */
export function exactAcl({ resourceType, resource, patternType, principal, host, operation, deny }: pb.AclFilter): pb.Acl | null {
  if (resourceType === undefined || resource === undefined || principal === undefined || host === undefined) return null;
  if (operation === undefined || deny === undefined || (patternType !== patternTypes.literal && patternType !== patternTypes.prefixed))
    return null;
  return { resourceType, resource, prefixed: patternType === patternTypes.prefixed, principal, host, operation, deny };
}

function matchesPattern({ resource: name, patternType }: pb.AclFilter, { resource, prefixed }: pb.Acl): boolean {
  if (patternType === patternTypes.literal && prefixed) return false;
  if (patternType === patternTypes.prefixed && !prefixed) return false;
  if (name === undefined) return true;
  if (patternType !== patternTypes.match) return name === resource;
  return prefixed ? name.startsWith(resource) : name === resource || resource === WILDCARD;
}

/** A field that the filter leaves undefined matches every value. */
function matchesField<T>(wanted: T | undefined, value: T): boolean {
  return wanted === undefined || wanted === value;
}
