import kafkajs, { Kafka } from "kafkajs";

export const kafka: Kafka = new kafkajs.Kafka({ brokers: [], logLevel: kafkajs.logLevel.INFO });
