package model

import (
	"errors"
	"fmt"
)

// A Code is an error code of Confluent's API. Its first three digits are the HTTP status.
type Code int

// The codes.
const (
	BadRequest           Code = 400
	Unauthorized         Code = 40101
	Forbidden            Code = 40301
	NoRoute              Code = 404
	WrongMethod          Code = 405
	NotAcceptable        Code = 406
	UnsupportedMediaType Code = 415

	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	ConfigNotFound        Code = 40408
	ModeNotFound          Code = 40409

	Incompatible Code = 40901

	InvalidSchema   Code = 42201
	InvalidVersion  Code = 42202
	InvalidLevel    Code = 42203
	InvalidMode     Code = 42204
	NotPermitted    Code = 42205
	Referenced      Code = 42206
	IDMismatch      Code = 42207
	InvalidSubject  Code = 42208
	TooLarge        Code = 42209
	InvalidRuleSet  Code = 42210
	ContextNotEmpty Code = 42211

	StoreFailed      Code = 50001
	TimedOut         Code = 50002
	ForwardingFailed Code = 50003
	NoLeader         Code = 50004
)

// Status returns the HTTP status.
func (c Code) Status() int {
	if c >= 10000 {
		return int(c) / 100
	}
	return int(c)
}

// An Error is the response to a request that has failed.
type Error struct {
	Code    Code
	Message string
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an *Error.
func Errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// CodeOf returns the code of an *Error, StoreFailed for another error, and 0 for nil.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if err != nil {
		return StoreFailed
	}
	return 0
}

func subjectNotFound(subject string) error {
	return Errorf(SubjectNotFound, "Subject '%s' not found.", subject)
}
