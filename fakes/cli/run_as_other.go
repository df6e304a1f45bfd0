//go:build !unix

package cli

import "errors"

func runAs(int) error { return errors.ErrUnsupported }
