# shellcheck shell=bash
# The jar, installed from its file into projects outside the checkout; sourced by run. LONG=1 adds Gradle.

choose_parts example spring tests || return
JAVA_PROJECTS=$(mktemp -d)
JAVA_PAGE=$PWD/../docs/testing-java.md
JAVA_FLAGS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
# The suite has its own local repository, so that it does not replace a jar that the developer has installed.
JAVA_MAVEN_OPTS="$JAVA_FLAGS -Dmaven.repo.local=$WORK/maven-repository"

# as_java_user DIRECTORY COMMAND... runs a command without Go or gregor on the PATH.
as_java_user() {
  env -C "$JAVA_PROJECTS/$1" -u GREGOR -u GREGOR_BINARY PATH="$JAVA_PROJECTS/bin" TMPDIR="$JAVA_PROJECTS/tmp" \
    XDG_CACHE_HOME="$JAVA_PROJECTS/cache" MAVEN_OPTS="$JAVA_MAVEN_OPTS" timeout 1500 "${@:2}"
}

# install_jar builds the jar, and installs it with the manual's command.
install_jar() {
  local tool command
  mkdir "$JAVA_PROJECTS"/{bin,tmp} || return 1
  for tool in bash cat dirname expr java ls mvn sed setsid sh sleep timeout tr uname which xargs; do
    ln -s "$(type -P "$tool")" "$JAVA_PROJECTS/bin" || return 1
  done
  rm -rf "$WORK/maven-repository/io/github/gregor-kafka"
  cp -r ../examples/{java,spring-boot} ../packages/java/tests "$JAVA_PROJECTS" &&
    MAVEN_OPTS=$JAVA_MAVEN_OPTS go -C ../tools/release run . -only jar -binary "$GREGOR" -out "$JAVA_PROJECTS/dist" &&
    command=$(grep '^mvn .*install-file' "$JAVA_PAGE") && as_java_user . sh -c "$command -B -q"
}

java_left_nothing() { [ -z "$(ls -A "$JAVA_PROJECTS/tmp")" ] && ! pgrep -f "^$JAVA_PROJECTS/cache/"; }

maven_test() { # PROJECT [FLAG...]
  as_java_user "$1" mvn -B --no-transfer-progress test -DfailIfNoTests -DargLine="$JAVA_FLAGS" "${@:2}" && await 60 java_left_nothing
}

gradle_test() {
  { command -v gradle || from_conda_forge gradle; } && cp -r "$JAVA_PROJECTS/dist" "$JAVA_PROJECTS/java/libs" &&
    JAVA_TOOL_OPTIONS=$JAVA_FLAGS as_java_user java "$(command -v gradle)" --no-daemon --gradle-user-home "$WORK/gradle-home" test &&
    await 60 java_left_nothing
}

# java_page_matches: each block of Java, XML or Groovy on the page is part of an example, apart from its indentation.
java_page_matches() {
  local examples block blocks fence='```'
  examples=$(find ../examples/{java,spring-boot} \( -name '*.java' -o -name pom.xml -o -name build.gradle \) -exec sed 's/^ *//' {} +)
  mapfile -d '' blocks < <(sed -En "/^$fence(java|xml|groovy)/,/^$fence/{/^$fence./d; s/^$fence/\x00/; s/^ *//; p}" "$JAVA_PAGE")
  for block in "${blocks[@]}"; do
    [[ $examples$'\n' == *"$block"* ]] || { echo "no example has: $block"; return 1; }
  done
  [ ${#blocks[@]} -gt 0 ]
}

need pgrep:procps
check "the manual's Java code is that of the examples" java_page_matches
check "the jar is built, and installed with one command" install_jar
if has_part example; then
  check "the Java example passes in two JVMs at once" maven_test java -DforkCount=2
  [ "${LONG:-}" != 1 ] || check "the Java example passes with Gradle" gradle_test
fi
if has_part spring; then
  check "the Spring Boot example passes with two cached contexts" maven_test spring-boot -Dsurefire.runOrder=alphabetical
fi
if has_part tests; then
  JAVA_CLUSTERS=20
  [ "${LONG:-}" != 1 ] || JAVA_CLUSTERS=200
  check "the jar's own tests pass, $JAVA_CLUSTERS of them with a fresh broker each" maven_test tests -Dclusters=$JAVA_CLUSTERS
fi
rm -rf "$JAVA_PROJECTS"
