export * as ours from "kafkajs";
export * as theirs from "original";
