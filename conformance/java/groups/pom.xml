<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Brings Kafka Streams from Maven Central. The suite compiles the programs in this folder with javac. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>gregor</groupId>
  <artifactId>conformance-groups</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <kafka.version>4.4.0</kafka.version>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>${kafka.version}</version></dependency>
  </dependencies>
</project>
