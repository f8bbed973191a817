module.exports = ({ consumer }) => {
  // Sentry rewrites the function of this name in this file, and wraps the callbacks in its argument.
  const run = (config) => consumer.run(config);
  return { ...consumer, run };
};
