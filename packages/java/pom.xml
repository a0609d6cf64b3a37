<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- make release compiles with this file, and puts it into each jar. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.github.gregor-kafka</groupId>
  <artifactId>gregor</artifactId>
  <version>local-SNAPSHOT</version> <!-- Maven does not look for snapshots on Central, where others may own this name -->
  <description>A Kafka broker for tests, with a JUnit extension</description>
  <licenses>
    <license><name>Apache-2.0</name></license>
  </licenses>

  <properties>
    <maven.compiler.release>11</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>

  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>5.8.2</version> <!-- the oldest supported version -->
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.14.1</version></plugin>
    </plugins>
  </build>
</project>
