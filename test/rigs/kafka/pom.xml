<?xml version="1.0" encoding="UTF-8"?>
<!-- Apache Kafka's broker, Java client and tools. jars.ts passes the version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>ottla.compat</groupId><artifactId>parent</artifactId><version>1</version><relativePath>parent.pom.xml</relativePath></parent>
  <artifactId>kafka</artifactId>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>${kafka.version}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>${slf4j}</version></dependency>
  </dependencies>
</project>
