// Package benchmarks measures the notification system on real infrastructure and
// writes docs/benchmarks/m06-notification.md (M6-13).
//
// What it guarantees:
//
//   - Every figure of the system stands beside its baseline: the same work, done by
//     bare clients on the same infrastructure in the same run. The ratio of the two
//     is the result; an absolute time depends on the machine and is never asserted.
//   - [Result] is saved after each section, so a section that fails loses nothing that
//     was measured before. The document is made from the saved result alone.
//   - An email that did not arrive has an infinite latency and stays in its sample.
//   - Latency counts from the intended time of an arrival (open loop), so a system
//     that stalls cannot improve its own figures by keeping clients waiting.
//
// It knows the system under test through package targets alone.
package benchmarks
