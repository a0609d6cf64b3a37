//go:build !linux

package serverstart

import "errors"

var errNoProcessList = errors.New("gregor can find its processes only on Linux; stop the process by its ID")

func runningServers() ([]server, error) { return nil, errNoProcessList }

func sendSignal(int, string) error { return errNoProcessList }
