// Command release builds gregor's release artifacts: archives, deb and rpm packages, the container image, an SBOM and
// checksums. It needs only Go and git, and for the jars Maven and a JDK. It is a module of its own, so that programs
// that import gregor do not inherit its dependencies. Run it with make release;
// docs/install.md describes the results.
//
// The artifacts depend only on the source, the Go version and SOURCE_DATE_EPOCH. [exportSource] removes the influence of
// the checkout, [newToolchain] that of the environment, and the writers set every time, owner and mode themselves.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	o, err := parseOptions(os.Args[1:], os.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		return
	} else if err != nil {
		fmt.Fprintf(os.Stderr, "release: %v\nRun it with -h for the flags.\n", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = run(ctx, o, os.Stderr)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}
