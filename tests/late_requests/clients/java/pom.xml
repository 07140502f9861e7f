<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Kafka's clients; only for "mvn dependency:copy-dependencies -Dkafka.release=..." -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>late-requests</groupId><artifactId>clients</artifactId><version>1</version>
  <properties><kafka.release>4.4.0</kafka.release></properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>${kafka.release}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>2.0.20</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>2.0.20</version></dependency>
  </dependencies>
</project>
