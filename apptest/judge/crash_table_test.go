package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
)

func TestADroppedStepIsNotTestedUnlessItHasARow(t *testing.T) {
	s := fixture.ReadCase(t, savedRecords+"dual-write.json.gz")
	breaks := s.Records[0].Breaks
	breaks.Dropped = []string{"worker: DELETE coupons", breaks.Steps[0].Label()}
	require.Contains(t, Conclude(s.Learned, s.Records).NotTested, "steps that only some orders take (worker: DELETE coupons)")
}
