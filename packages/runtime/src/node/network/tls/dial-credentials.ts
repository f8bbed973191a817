import net from "node:net";
import tls from "node:tls";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { dialFailureTexts, type DialTls, type PeerCertificate, type Reason, type TlsKeys } from "../../../network.ts";
import type { Grpc } from "../grpc.ts";
import { certifiedConnection } from "./certified-connection.ts";
import { handshakeFailure, tlsFailureOf, whyHandshakeFailed } from "./failures.ts";
import { peerCertificate } from "./peer-certificate.ts";
import { secureContext } from "./secure-context.ts";
import { isTrusted } from "./trusted.ts";

/** The TLS credentials of one gRPC channel, and the outcome of its last handshake. */
export interface DialledTls {
  readonly credentials: ChannelCredentials;
  /** The peer's certificate from the last successful handshake. */
  readonly certificate: PeerCertificate | null;
  /** The TLS error of the last attempt to connect; null if there was none. */
  readonly failure: Reason | null;
  /** Call when the peer has responded on this channel, which proves that it accepts this side's certificate. */
  clearFailure(): void;
}

/**
 * Creates channel credentials that do the TLS handshake themselves. The credentials built into grpc-js do not tell why a handshake failed,
 * and cause a warning when an IP address is dialled.
 * @param peer the peer's host and port, for messages
 */
export function dialTls(grpc: Grpc, peer: string, host: string, { serverName = host, onCertified }: DialTls, keys: TlsKeys): DialledTls {
  let certificate: PeerCertificate | null = null;
  let failure: Reason | null = null;

  function connect(socket: net.Socket): Promise<{ socket: net.Socket; secure: boolean }> {
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        failure = handshakeFailure(peer, error);
        reject(new Error(failure.message));
      };
      const secured = tls.connect({
        socket,
        host: serverName,
        ...(net.isIP(serverName) === 0 ? { servername: serverName } : {}),
        secureContext: secureContext(keys),
        ALPNProtocols: ["h2"],
      });
      secured.once("error", fail);
      const proceed = (): void => {
        // OpenSSL has verified the certificate already, but it also trusts the CAs in a PKCS#12 key file. This check accepts only those in
        // `keys.ca`.
        if (!isTrusted(secured, keys)) {
          fail("UNABLE_TO_GET_ISSUER_CERT");
          return void secured.destroy();
        }
        secured.off("error", fail);
        // `onCertified` gets the connection with its certificate chain, to close the connection if a certificate is revoked later.
        // Read the chain before calling getPeerX509Certificate, which on a client socket removes the peer's certificate from the chain.
        onCertified?.(certifiedConnection(secured, peer));
        const presented = secured.getPeerX509Certificate();
        certificate = presented === undefined ? null : peerCertificate(presented);
        // The peer may still close the connection without saying why. So store the likely reason now, until the peer responds.
        // - If HTTP/2 ("h2") was negotiated, the peer has refused this side's certificate. With TLS 1.3 it checks that only after this
        //   side's handshake.
        // - If not, the peer does not speak HTTP/2. It may be a Kafka listener.
        const likelyCause = secured.alpnProtocol === "h2" ? "CLOSED_AFTER_HANDSHAKE" : "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL";
        failure = {
          kind: "unreachable",
          code: "TLS_FAILED",
          tls: tlsFailureOf(likelyCause),
          ...dialFailureTexts(
            peer,
            likelyCause === "CLOSED_AFTER_HANDSHAKE"
              ? "closed the connection after the TLS handshake: it refuses the certificate of this side, or requires one"
              : `cannot be reached with TLS: ${whyHandshakeFailed(likelyCause)}`,
          ),
        };
        resolve({ socket: secured, secure: true });
      };
      secured.once("secureConnect", () => {
        try {
          proceed();
        } catch (error) {
          // An error thrown in an event handler would end this process, and a peer's certificate can cause one.
          fail(error);
          secured.destroy();
        }
      });
    });
  }

  class TlsCredentials extends grpc.ChannelCredentials {
    override _isSecure(): boolean {
      return true;
    }

    override _equals(other: ChannelCredentials): boolean {
      return other === this;
    }

    override _createSecureConnector(): ReturnType<ChannelCredentials["_createSecureConnector"]> {
      const none = grpc.CallCredentials.createEmpty();
      return { connect, waitForReady: () => Promise.resolve(), getCallCredentials: () => none, destroy() {} };
    }
  }
  return {
    credentials: new TlsCredentials(),
    get certificate() {
      return certificate;
    },
    get failure() {
      return failure;
    },
    clearFailure: () => (failure = null),
  };
}
