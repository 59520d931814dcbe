// Package alert defines weir's alerts, evaluates them inside the cluster, and notifies receivers.
//
// Each node reads its own metrics every 15 s, and keeps the history of the counters that rules need. Every 5 s the
// judge asks all members for their readings, judges the rules, and hands the result to them. So any member lists the
// alerts, and can go on as the judge.
//
// The judge is the leader. If there is none, or it runs a release without alerts, the judge is the member with the
// lowest id that answers. Each side of a split network has a judge; when they meet, one takes over what the other
// has told receivers.
//
// [Alerter.Diagnose] evaluates the same rules once, at any node, and says what to do about each problem.
//
// An [Alerter] is safe for concurrent use. The date comes from its clock, and the pace of rounds from package time.
package alert
