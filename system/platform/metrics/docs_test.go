package metrics_test

import (
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"mailproof/internal/docgen"
	"mailproof/system/booking"
	"mailproof/system/outbox"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/observe"
	"mailproof/system/watch/readerwatch"
)

// This needs no server. TestDashboardAndRulesNameWhatIsExported compares the page with running services.
func TestDocsListEveryMetric(t *testing.T) {
	const page = "../../../docs/reference/metrics.md"
	notifyd := metrics.New()
	notifyd.Confirms("", false)
	readerwatch.NewGauges(notifyd.Registry)
	notifyd.Registry.MustRegister(observe.Pool("notifyd_", "main", nil), observe.Busy("notifyd_bridge_batch_seconds", nil))
	prometheus.WrapRegistererWithPrefix("notifyd_", notifyd.Registry).MustRegister(outbox.NewCollector(nil, nil))
	docgen.Block(t, page, "notifyd", table(t, notifyd.Registry))

	bookingd := prometheus.NewRegistry()
	bookingd.MustRegister(observe.Pool("booking_", "main", nil), outbox.NewCollector(nil, nil))
	booking.NewAPI(nil, bookingd, slog.Default())
	booking.NewMailEvents(booking.MailEventsConfig{Log: slog.Default()}, bookingd)
	booking.NewOutcomeWatch(booking.OutcomesConfig{}, bookingd)
	docgen.Block(t, page, "bookingd", table(t, bookingd))
}

// A Desc shows its fields only as text.
var descText = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*").*constLabels: \{(\w*).*variableLabels: \{(.*?)\}`)

// twin collides with the collector of a metric, so that the registry returns that collector.
type twin struct{ desc *prometheus.Desc }

func (c twin) Describe(out chan<- *prometheus.Desc) { out <- c.desc }
func (twin) Collect(chan<- prometheus.Metric)       {}

func table(t *testing.T, reg *prometheus.Registry) string {
	t.Helper()
	descs := make(chan *prometheus.Desc, 1000)
	reg.Describe(descs)
	close(descs)
	var found [][]string
	kinds := map[string]string{}
	for desc := range descs {
		m := descText.FindStringSubmatch(desc.String())
		require.NotNil(t, m, desc.String())
		name := m[1]
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
			continue
		}
		found, kinds[name] = append(found, m), "gauge"
		known, _ := errors.AsType[prometheus.AlreadyRegisteredError](reg.Register(twin{desc}))
		if _, ok := known.ExistingCollector.(*prometheus.HistogramVec); ok {
			kinds[name] = "histogram"
		} else if strings.HasSuffix(name, "_total") {
			kinds[name] = "counter"
		}
	}
	var rows []string
	for _, m := range found {
		help, err := strconv.Unquote(m[2])
		require.NoError(t, err)
		require.NotEmpty(t, help, m[1])
		kind := kinds[m[1]]
		if successor, ok := strings.CutPrefix(help, "Deprecated: use "); ok {
			kind = kinds[successor]
		}
		rows = append(rows, docgen.Row(docgen.Code(m[1]), kind, docgen.Code(strings.Split(m[3]+","+m[4], ",")...), help))
	}
	slices.Sort(rows)
	return docgen.Header("metric", "type", "labels", "help") + strings.Join(rows, "")
}
