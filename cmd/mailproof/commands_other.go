//go:build !linux

package main

import "github.com/spf13/cobra"

func maybeRunAsGuardian() {}

func addLinuxCommands(root *cobra.Command, _ string) { root.AddCommand(containerHints()...) }

func reportMistake(*cobra.Command, []string, error) error { return nil }
