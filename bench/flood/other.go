//go:build !linux

package main

import "log"

func main() { log.Fatal("this program needs the control groups of Linux") }
