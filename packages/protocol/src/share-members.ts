/**
 * A member of a share group whose id starts with this promises to send ShareReclaim to every new leader, which therefore waits for it. The
 * promise is part of the id because the ids are all that a newly elected controller knows of the members.
 */
export const RECLAIMING_MEMBER_PREFIX = "ottla.";
