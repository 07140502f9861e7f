<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Apache Avro for Oracle.java; only for "mvn dependency:copy-dependencies" -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>schemas</groupId><artifactId>avro-oracle</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.2</version></dependency>
  </dependencies>
</project>
