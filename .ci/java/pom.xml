<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Downloads Checkstyle, and the libraries that javac needs in .ci/lint; nothing is compiled. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>gregor</groupId>
  <artifactId>lint</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>com.puppycrawl.tools</groupId><artifactId>checkstyle</artifactId><version>14.6.0</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-streams</artifactId><version>4.4.0</version></dependency>
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter-api</artifactId><version>6.1.3</version></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-kafka</artifactId><version>4.2.1</version></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-autoconfigure</artifactId><version>4.2.1</version></dependency>
  </dependencies>
</project>
