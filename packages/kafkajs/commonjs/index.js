// The entry point, for `require` and `import`. The build copies this folder to dist, and `traced` to dist/node_modules/kafkajs.
// Tracers take a package's name from the folder after the last node_modules in a path, and pnpm and Plug'n'Play do not put the alias there.
// @ts-expect-error Only the build has that folder.
module.exports = require("./node_modules/kafkajs/index.js");
