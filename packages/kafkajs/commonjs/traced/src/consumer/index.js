/** @param {{ consumer: import("../../../../index.cjs").Consumer, cluster: object }} traced */
module.exports = ({ consumer }) => {
  // Sentry rewrites the function of this name in this file, and wraps the callbacks in its argument.
  /** @type {typeof consumer.run} */
  const run = (config) => consumer.run(config);
  return { ...consumer, run };
};
