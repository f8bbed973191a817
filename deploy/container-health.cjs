// The health check of the image: asks the node of this container whether it serves, where its settings open the HTTP listener.
"use strict";
const { readFileSync } = require("node:fs");

/** The process whose command line starts the node: the first of a container. */
const pid = process.argv[2] ?? "1";
// Flags come before the environment, which the image sets, and that before a file.
const flag = /\0--http[-.]listeners[=\0]([^\0]*)/.exec(readFileSync(`/proc/${pid}/cmdline`, "utf8"));
const [, host = "", port] = /^(?:\w+:\/\/)?([^,]*):(\d+)/.exec(flag?.[1] ?? process.env.OTTLA_HTTP_LISTENERS ?? "127.0.0.1:9094") ?? [];
// With variables of Kafka, whose listeners may have that port, the listener is found 100 higher: docs/reference/kafka-images.md.
const ports = process.env.OTTLA_REPLACES_KAFKA === "true" && flag === null ? [Number(port) + 100, port] : [port];
/** @type {Record<string, string>} */
const own = { "": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]" };

/** @param {"http" | "https"} protocol
 * @param {string | number | undefined} port */
function ask(protocol, port) {
  return new Promise((resolve, reject) => {
    /** @type {Pick<typeof import("node:https"), "get">} */
    const client = require(`node:${protocol}`);
    // Nothing secret is sent, and the certificate need not name this address.
    client
      .get(`${protocol}://${own[host] ?? host}:${port}/readyz?exclude=replicas`, { rejectUnauthorized: false }, (answer) => {
        // A listener for Kafka's clients answers 400.
        if (answer.statusCode === 400) return reject(new Error(`${port} is not the HTTP listener`));
        answer.pipe(process.stdout);
        resolve(answer.statusCode === 200);
      })
      .on("error", reject);
  });
}

async function isReady() {
  // A node that was told to open no HTTP listener says no more than that it runs.
  if (port === undefined) return true;
  for (const each of ports) {
    try {
      // TLS comes first: a listener that demands it would log every request without as a refused client.
      return await ask("https", each).catch(() => ask("http", each));
    } catch (error) {
      if (each === port) throw error;
    }
  }
}

isReady().then(
  (ready) => (process.exitCode = ready ? 0 : 1),
  (error) => {
    process.stdout.write(`${error.message}\n`);
    process.exitCode = 1;
  },
);
