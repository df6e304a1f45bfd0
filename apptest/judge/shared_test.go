package judge

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
)

// This file computes once what is expensive and needed by several tests. They must not change what it returns.

var (
	contents   sync.Map // record.Content by raw email
	savedCases sync.Map // fixture.Saved by path
)

func cached[V any](cache *sync.Map, key string, compute func() V) V {
	value, found := cache.Load(key)
	if !found {
		value = compute()
		cache.Store(key, value)
	}
	return value.(V)
}

func contentOf(raw string) record.Content {
	return cached(&contents, raw, func() record.Content { return record.ContentOf([]byte(raw)) })
}

// eachSavedCase visits the saved records in the order of their paths.
func eachSavedCase(t *testing.T, visit func(path string, s fixture.Saved)) {
	t.Helper()
	paths, err := filepath.Glob(savedRecords + "*.json.gz")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		visit(path, cached(&savedCases, path, func() fixture.Saved { return fixture.ReadCase(t, path) }))
	}
}

// judgedContentStories returns the judgement of each run of each of contentStories.
var judgedContentStories = sync.OnceValue(func() []*judgement {
	var runs []*judgement
	for _, c := range contentStories {
		l, r := tell(1, Settings{}, c.plot)
		runs = append(runs, judgeAll(facts.ModelOf(l), l, []Record{r}).runs...)
	}
	return runs
})
