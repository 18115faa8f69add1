<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars that the programs beside this file run with, one profile for each set:
     mvn -P javax dependency:copy-dependencies -DoutputDirectory=DIR/javax
     Tests look for them where BATON_JMS=DIR says. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>baton</groupId>
  <artifactId>jms</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <profiles>
    <profile>
      <id>javax</id>
      <dependencies>
        <dependency>
          <groupId>org.apache.activemq</groupId><artifactId>activemq-client</artifactId><version>5.17.6</version>
          <exclusions>
            <exclusion><groupId>org.apache.geronimo.specs</groupId><artifactId>geronimo-jms_1.1_spec</artifactId></exclusion>
          </exclusions>
        </dependency>
        <dependency>
          <groupId>org.apache.activemq</groupId><artifactId>activemq-jms-pool</artifactId><version>5.17.6</version>
          <exclusions>
            <exclusion><groupId>org.apache.geronimo.specs</groupId><artifactId>geronimo-jms_1.1_spec</artifactId></exclusion>
          </exclusions>
        </dependency>
        <!-- Spring 5 needs the interfaces of JMS 2.0. This version of them has the javax names. -->
        <dependency><groupId>jakarta.jms</groupId><artifactId>jakarta.jms-api</artifactId><version>2.0.3</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-context</artifactId><version>5.3.39</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-jms</artifactId><version>5.3.39</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>1.7.36</version></dependency>
      </dependencies>
    </profile>
    <profile> <!-- with the last Spring for JMS 1.1 -->
      <id>javax-5.14</id>
      <dependencies>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-client</artifactId><version>5.14.5</version></dependency>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-jms-pool</artifactId><version>5.14.5</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-jms</artifactId><version>4.3.30.RELEASE</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>1.7.36</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <id>jakarta</id>
      <dependencies>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-client</artifactId><version>6.4.1</version></dependency>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-jms-pool</artifactId><version>6.4.1</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-context</artifactId><version>7.1.0</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-jms</artifactId><version>7.1.0</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>2.0.20</version></dependency>
      </dependencies>
    </profile>
    <profile>
      <id>jakarta-6.1</id>
      <dependencies>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-client</artifactId><version>6.1.8</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>2.0.20</version></dependency>
        <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>2.0.20</version></dependency>
      </dependencies>
    </profile>
    <profile> <!-- ActiveMQ's own tests, and what they call -->
      <id>suite</id>
      <dependencies>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-unit-tests</artifactId><version>5.17.2</version><classifier>tests</classifier></dependency>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-broker</artifactId><version>5.17.2</version></dependency>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-broker</artifactId><version>5.17.2</version><classifier>tests</classifier></dependency>
        <dependency><groupId>org.apache.activemq</groupId><artifactId>activemq-kahadb-store</artifactId><version>5.17.2</version></dependency>
        <dependency><groupId>org.apache.activemq.tooling</groupId><artifactId>activemq-junit</artifactId><version>5.17.2</version></dependency>
        <dependency><groupId>org.springframework</groupId><artifactId>spring-jms</artifactId><version>5.3.39</version></dependency>
        <dependency><groupId>junit</groupId><artifactId>junit</artifactId><version>4.13.2</version></dependency>
        <dependency><groupId>commons-logging</groupId><artifactId>commons-logging</artifactId><version>1.2</version></dependency>
        <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>2.25.3</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
