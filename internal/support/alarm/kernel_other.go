//go:build !linux

package alarm

import "errors"

func newKernelAlarm(func()) (Alarm, error) { return nil, errors.ErrUnsupported }
