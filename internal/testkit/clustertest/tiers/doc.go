// Package tiers has the cluster tests of tiered storage and restores.
package tiers
