import type { OwnCertificate } from "@ottla/host";

/** The host that a listener advertises to clients or other nodes. */
export interface AdvertisedHost {
  /** The name of the listener in settings. */
  readonly listener: string;
  readonly host: string;
}

/** Says why clients and other nodes will refuse a certificate, and how to fix that.
 * @param advertised the hosts of the listeners that use it
 * @param nowMs the current time by the clock of this machine */
export function certificateWarnings(certificate: OwnCertificate, advertised: readonly AdvertisedHost[], nowMs: number): string[] {
  const { subject, beginsMs, missingAuthority, isFor } = certificate;
  const names = (some: readonly AdvertisedHost[]): string => [...new Set(some.map(({ listener }) => listener))].join(", ");
  const untrustedIssuer =
    missingAuthority === null || advertised.length === 0
      ? []
      : [
          `The certificate ${subject} (${names(advertised)}) is signed by ${missingAuthority}, which is not trusted here (ssl.truststore.location): peers that also do not trust it will refuse the connection. If it is an intermediate CA under a trusted CA, append its certificate to this node's certificate file`,
        ];
  const minutes = Math.ceil((beginsMs - nowMs) / 60_000);
  const notYetValid =
    minutes > 0 ? [`The certificate ${subject} becomes valid only in ${minutes} minutes: correct the clock of this machine, or wait`] : [];
  const hosts = [...new Set(advertised.map(({ host }) => host))].filter((host) => !isFor(host));
  return [
    ...notYetValid,
    ...untrustedIssuer,
    ...hosts.map(
      (host) =>
        `The certificate ${subject} is not valid for ${host}, the advertised host of this node (${names(advertised.filter((each) => each.host === host))}): peers will refuse the connection. Renew the certificate with this name, or advertise a name that it contains`,
    ),
  ];
}
