# shellcheck shell=bash
# Kafka's tools and gregor's tools of the same names; sourced by run. tools/doc.go describes the cases.

read -ra tools_arguments <<<"${TOOLS:-}"
check "the program that compares the tools builds" go build -o "$WORK/tools" ./tools
LIMIT=900 counted "$WORK/tools" -gregor "$GREGOR" -jars "$JARS" "${tools_arguments[@]}"
