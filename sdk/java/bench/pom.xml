<?xml version="1.0" encoding="UTF-8"?>
<!-- The libraries that Bench.java compares weir with, and those of the service of `make bench NAME=defaults`. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>

  <groupId>io.weir</groupId>
  <artifactId>weir-client-bench</artifactId>
  <version>0.0.0</version>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>com.bucket4j</groupId>
      <artifactId>bucket4j_jdk17-lettuce</artifactId>
      <version>8.19.0</version>
    </dependency>
    <dependency>
      <groupId>io.lettuce</groupId>
      <artifactId>lettuce-core</artifactId>
      <version>7.9.0.RELEASE</version>
    </dependency>
    <dependency>
      <groupId>org.apache.tomcat.embed</groupId>
      <artifactId>tomcat-embed-core</artifactId>
      <version>11.0.30</version>
    </dependency>
  </dependencies>
</project>
