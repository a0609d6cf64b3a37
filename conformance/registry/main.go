package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

var (
	driversDir  = flag.String("drivers", "", "the directory of the installed drivers")
	gregorPath  = flag.String("gregor", "gregor", "the binary")
	brokerAddr  = flag.String("broker", "", "the broker's address")
	registryURL = flag.String("registry", "", "the URL of the broker's registry")
	seed        = flag.Uint64("seed", 1, "the seed of the Avro schemas, or of the first Protobuf schema")
	fileCount   = flag.Uint64("files", 24, "the number of Protobuf schemas")
	pairCount   = flag.Int("pairs", 5000, "the number of pairs of Avro schemas")
)

func main() {
	flag.Parse()
	run := map[string]func() error{"avro": compareAvro, "clients": exchangeRecords, "protobuf": checkGenerated}[flag.Arg(0)]
	if run == nil {
		log.Fatal("the argument must be avro, clients or protobuf")
	}
	if err := run(); err != nil {
		report(err, "the checks of %s run", flag.Arg(0))
		os.Exit(1)
	}
}

func report(err error, format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	if err == nil {
		fmt.Println("ok  ", name)
		return
	}
	fmt.Printf("FAIL %s\n     %s\n", name, strings.ReplaceAll(err.Error(), "\n", "\n     "))
}

func java(args ...string) *exec.Cmd {
	dir := filepath.Join(*driversDir, "java")
	classPath := dir + string(os.PathListSeparator) + filepath.Join(dir, "lib", "*")
	return exec.Command("java", append([]string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xlog:disable", "-cp", classPath}, args...)...)
}
