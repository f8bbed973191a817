# Build: the bundle (types are checked before a release, not here). Run: the bundled command, its native addons, and nothing else of the workspace.
FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
COPY packages packages
RUN npm ci --no-audit --no-fund --ignore-scripts
COPY . .
RUN npx tsx --conditions=ottla-source scripts/build.ts command
# The addons cannot be in the bundle; their versions are those of the command's package.
WORKDIR /opt/ottla
RUN node -e 'const { version, dependencies, optionalDependencies } = require("/build/packages/cli/package.json"); \
    const addons = { "classic-level": dependencies["classic-level"], ...optionalDependencies }; \
    fs.writeFileSync("package.json", JSON.stringify({ name: "ottla-image", version, private: true, dependencies: addons }))' \
 && npm install --no-audit --no-fund --omit=dev --ignore-scripts \
 && mkdir -p dist && cp -r /build/packages/cli/dist/bundle dist/bundle && rm -f dist/bundle/*.map \
 && cp -r /build/packages/cli/bin bin && cp /build/deploy/container-health.cjs health.cjs && cp -r /build/deploy/kafka-names . && cp /build/LICENSE .

FROM node:26-bookworm-slim
COPY --from=build /opt/ottla /opt/ottla
# The volume takes its owner from here: a user that is only a number may write to it.
RUN ln -s /opt/ottla/bin/ottla.cjs /usr/local/bin/ottla && mkdir /data && chown 1000:1000 /data && sh /opt/ottla/kafka-names/install.sh
# With the second line `ottla start` reads the variables of Kafka's images as those do: docs/reference/kafka-images.md.
ENV NODE_ENV=production \
    OTTLA_REPLACES_KAFKA=true \
    OTTLA_DATA_DIR=/data \
    OTTLA_LISTENERS=0.0.0.0:9092 \
    OTTLA_GRPC_LISTENERS=0.0.0.0:9093 \
    OTTLA_HTTP_LISTENERS=0.0.0.0:9094
# Without a group, so that the user has all of its groups.
USER 1000
VOLUME /data
# 9094 answers probes and metrics from outside the container; http.api.enable=true adds the console and the HTTP API.
EXPOSE 9092 9093 9094
STOPSIGNAL SIGTERM
# Asks the node itself, where its settings open the HTTP listener: no address to configure, no credentials. Each check starts a process, so they are few; until the
# node is ready, engines from version 25 on ask every five seconds. On a busy machine the process needs many seconds to start, which count towards the timeout.
HEALTHCHECK --interval=15s --timeout=30s --start-period=60s --retries=3 CMD ["node", "/opt/ottla/health.cjs"]
ENTRYPOINT ["/opt/ottla/kafka-names/entrypoint.sh"]
CMD ["start"]
