// Package protogen generates valid .proto files from a seed, and compares files by their meaning. Tests use it to check that a
// schema registry serves what was registered. It uses none of the registry's code.
package protogen
