// Command mkimage builds the container image from one binary, for the Dockerfile and for tests. Releases call package
// image directly.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"time"

	"github.com/gregor-kafka/gregor/tools/release/image"
)

func main() {
	o := image.Options{Time: time.Unix(0, 0)}
	flag.StringVar(&o.Root, "root", "../..", "the checkout")
	flag.StringVar(&o.Version, "version", "dev", "the tag of the image")
	flag.StringVar(&o.CacheDir, "cache", "", "`directory` for Debian's packages")
	flag.Var(&o.Mirrors, image.MirrorsFlag, image.MirrorsUsage)
	flag.BoolVar(&o.Fast, "fast", false, "compress less")
	arch := flag.String("arch", runtime.GOARCH, "the GOARCH of the binary")
	rootfs := flag.Bool("rootfs", false, "write the file system as a tar file, instead of an OCI archive")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: mkimage [flags] BINARY OUTPUT")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 2 {
		flag.Usage()
		os.Exit(2)
	}
	o.Binaries = map[string]string{*arch: flag.Arg(0)}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	if *rootfs {
		err = image.WriteRootFS(ctx, o, *arch, flag.Arg(1))
	} else {
		err = image.Write(ctx, o, flag.Arg(1))
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mkimage:", err)
		os.Exit(1)
	}
}
