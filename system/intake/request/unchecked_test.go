package request

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/worker"
	"mailproof/system/platform/metrics"
	"mailproof/system/render"
)

type rowRenderer func(delivery.Row) ([]byte, error)

// newRowRenderer has the ticket's template as "receipt", and the offer with a long layout as "newsletter".
func newRowRenderer(tb testing.TB) rowRenderer {
	tb.Helper()
	folder := tb.TempDir()
	layout := strings.Repeat(`<div style="padding:8px;font-family:sans-serif;color:#222">A line of the layout</div>`+"\n", 400)
	for builtIn, own := range map[string]string{"ticket-confirmed": "receipt", "offer": "newsletter"} {
		for _, ending := range []string{".en.txt", ".en.html"} {
			source, err := os.ReadFile(filepath.Join("..", "..", "render", "templates", builtIn+ending))
			require.NoError(tb, err)
			text := strings.Replace(string(source), "<hr>\n", "<hr>\n"+layout, 1)
			require.NoError(tb, os.WriteFile(filepath.Join(folder, own+ending), []byte(text), 0o644))
		}
	}
	templates, err := render.LoadTemplates(folder)
	require.NoError(tb, err)
	renderer, err := render.NewRenderer(render.RendererConfig{From: "shop@example.test", Templates: templates})
	require.NoError(tb, err)
	s := &Service{cfg: Config{Templates: templates, Metrics: metrics.New()}}
	return worker.Renderer(s.Checking(renderer.Render))
}

func receiptRow(unchecked bool) delivery.Row {
	return delivery.Row{
		DedupeKey: contract.RequestKey("receipt-1f2e3d4c"), Type: contract.Transactional, Channel: contract.Email,
		Recipient: "customer@example.test", CreatedAt: time.Unix(1_800_000_000, 0), Unchecked: unchecked,
		Payload: []byte(`{"data": {"Name": "Customer 1", "Event": "Concert in the park", "Price": "59.00 EUR", ` +
			`"Seats": ["A1", "A2"], "BookingID": "B1"}, "template": "receipt", "recipient": {}}`),
	}
}

func campaignRow(template string) delivery.Row {
	const to = "reader@example.test"
	return delivery.Row{
		DedupeKey: contract.CampaignKey("spring", to), Type: contract.Marketing, Channel: contract.Email,
		Recipient: to, CreatedAt: time.Unix(1_800_000_000, 0),
		Payload: []byte(`{"data": {"link": "https://shop.example.test/spring", "name": "Zoë Nguyễn", "headline": "Half price tonight", ` +
			`"text": "Two seats for the price of one.\n\nUntil midnight."}, "template": "` + template + `", ` +
			`"unsubscribe_url": "https://example.test/unsubscribe"}`),
	}
}

func TestAnUncheckedRequestIsRenderedOnceAndToTheSameBytes(t *testing.T) {
	render := newRowRenderer(t)
	measure := func(row delivery.Row) (email []byte, allocations float64) {
		allocations = testing.AllocsPerRun(20, func() {
			var err error
			email, err = render(row)
			require.NoError(t, err)
		})
		return email, allocations
	}
	want, once := measure(receiptRow(false))
	got, withCheck := measure(receiptRow(true))
	require.Equal(t, string(want), string(got))
	require.Less(t, withCheck, 1.3*once)
}

func BenchmarkRenderRow(b *testing.B) {
	render := newRowRenderer(b)
	for name, row := range map[string]delivery.Row{
		"unchecked": receiptRow(true), "offer": campaignRow("offer"), "newsletter": campaignRow("newsletter"),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := render(row); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
