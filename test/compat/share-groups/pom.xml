<?xml version="1.0" encoding="UTF-8"?>
<!-- Kafka's share consumer, with the tools of share groups. The version is in rig/tools.ts. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>ottla.compat</groupId><artifactId>parent</artifactId><version>1</version><relativePath>../../rigs/kafka/parent.pom.xml</relativePath></parent>
  <artifactId>share-groups</artifactId>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>${kafka}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>${slf4j}</version></dependency>
  </dependencies>
</project>
