// A registry that rejects one package as already published, and accepts all others. `GET /accepted` lists the accepted packages.
// Until the rejection, a GET for the rejected package returns the document `before`. Later GETs return the documents in `afterRejection`,
// one after the other. With `holdsAccepted`, the registry never lists an accepted package, like npm during its scan for malware.
import { createServer } from "node:http";

const [usedName, documents] = process.argv.slice(2);
const { before, afterRejection = [], holdsAccepted = false } = JSON.parse(documents);
const accepted = [];
let document = before;
let hasRejected = false;

function respond(method, name) {
  if (name === "accepted") return [200, accepted];
  if (name !== usedName && method !== "PUT") {
    if (holdsAccepted || !accepted.includes(name)) return [404, { error: "Not found" }];
    return [200, { name, "dist-tags": { latest: "1.0.0" }, versions: { "1.0.0": { name, version: "1.0.0", dist: {} } } }];
  }
  if (name !== usedName) {
    accepted.push(name);
    return [200, {}];
  }
  if (method === "PUT") {
    hasRejected = true;
    return [400, { error: "Cannot publish over previously published version." }];
  }
  if (hasRejected) document = afterRejection.shift() ?? document;
  return [200, document];
}

const server = createServer((request, response) => {
  const [status, body] = respond(request.method, decodeURIComponent(request.url.slice(1)));
  request.resume().on("end", () => response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body)));
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}/`));
