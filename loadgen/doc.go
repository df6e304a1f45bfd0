// Package loadgen generates open-loop load: arrivals keep their schedule even if the system is
// slow. Latency counts from the intended time of an arrival. So a stall shows in the latency of
// every customer who arrived during it (no coordinated omission).
//
// Guarantees:
//
//   - The same seed gives the same schedule: see [Draw].
//   - No arrival is made early. [Tally.Shortfall] reports those that were not made, so the
//     generator's limits are not mistaken for the system's.
//   - An undelivered email has the latency [Never] and counts in every percentile. With 10 %
//     undelivered, the p95 is ∞.
//
// Package loadgen knows no system, no transport and no evidence.
package loadgen
