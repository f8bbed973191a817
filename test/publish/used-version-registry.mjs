// A registry that rejects one package as npm rejects a used version, and accepts all others. `GET /accepted` lists those.
// It describes the rejected package with `before`. After the rejection, each request gets the next document of `afterRejection`.
import { createServer } from "node:http";

const [usedName, documents] = process.argv.slice(2);
const { before, afterRejection = [] } = JSON.parse(documents);
const accepted = [];
let document = before;
let hasRejected = false;

function respond(method, name) {
  if (name === "accepted") return [200, accepted];
  if (name !== usedName && method !== "PUT") return [404, { error: "Not found" }];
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
