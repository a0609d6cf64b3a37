<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Downloads the libraries of the Java drivers; nothing is compiled. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>gregor</groupId>
  <artifactId>registry-drivers</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.2</version></dependency>
    <dependency><groupId>com.squareup.wire</groupId><artifactId>wire-schema-jvm</artifactId><version>5.5.0</version></dependency>
    <dependency>
      <groupId>org.apache.flink</groupId><artifactId>flink-sql-avro-confluent-registry</artifactId><version>2.3.0</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
