<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- make release compiles with this file, and puts it into each jar. The artifact for repositories gets the real version. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.github.gregor-kafka</groupId>
  <artifactId>gregor</artifactId>
  <version>local-SNAPSHOT</version> <!-- Maven does not look for snapshots on Central, where others may own this name -->
  <name>gregor</name>
  <description>A Kafka broker for tests, with a JUnit extension</description>
  <url>https://github.com/gregor-kafka/gregor</url>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>
    </license>
  </licenses>
  <developers>
    <developer>
      <name>The gregor authors</name>
      <url>https://github.com/gregor-kafka/gregor/graphs/contributors</url>
    </developer>
  </developers>
  <scm>
    <connection>scm:git:https://github.com/gregor-kafka/gregor.git</connection>
    <developerConnection>scm:git:ssh://git@github.com/gregor-kafka/gregor.git</developerConnection>
    <url>https://github.com/gregor-kafka/gregor</url>
  </scm>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>

  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>5.8.2</version> <!-- the oldest supported version -->
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.tukaani</groupId>
      <artifactId>xz</artifactId>
      <version>1.13</version>
      <scope>runtime</scope>
      <optional>true</optional> <!-- only the artifact for repositories needs it -->
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version></plugin>
      <plugin>
        <artifactId>maven-javadoc-plugin</artifactId>
        <version>3.12.0</version>
        <configuration>
          <notimestamp>true</notimestamp>
          <doclint>all,-missing</doclint>
          <detectOfflineLinks>false</detectOfflineLinks>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
