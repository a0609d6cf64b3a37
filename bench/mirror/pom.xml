<?xml version="1.0" encoding="UTF-8"?>
<!-- MirrorMaker 2, for the flag -mirrormaker of BenchmarkFirstCopy. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>gregor</groupId>
  <artifactId>mirror-bench</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror</artifactId>
      <version>4.3.1</version>
    </dependency>
  </dependencies>
</project>
