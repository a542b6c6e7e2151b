# shellcheck shell=bash
# Installs Apache Kafka, compiles java/, and sets CLASSPATH. Sourced from the repository's root,
# after scripts/packages.sh.

unset CLASSPATH
need_maven org.slf4j:slf4j-simple:1.7.36
need_maven junit:junit:4.13.2
need_maven org.apache.kafka:connect-file:4.3.1
for artifact in kafka-streams kafka_2.13 kafka-tools; do
  need_maven "org.apache.kafka:$artifact:4.4.0"
done
need_classes tests/integration/kafka-java/java/*.java
