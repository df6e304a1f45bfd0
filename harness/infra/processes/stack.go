package processes

import (
	"context"
	"fmt"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/servers"
)

type Stack struct {
	guardian *guardian.Guardian
	servers.Servers
}

var _ infra.Stack = (*Stack)(nil)

func (s *Stack) Versions() infra.Versions { return s.VersionsOf("processes") }

func (s *Stack) Guardian() *guardian.Guardian { return s.guardian }

// Stop ends every node and every guarded process, and removes the data.
func (s *Stack) Stop(ctx context.Context) error {
	if err := s.guardian.Stop(ctx); err != nil {
		return fmt.Errorf("stop the stack: %w", err)
	}
	return nil
}
