package weirv1

// UndecidedTrailer is the gRPC trailer with which a node that stops ends a CheckStream. It says that the
// batches without an answer were not decided, so that it is safe to send them to another node. A unary
// call that a node refuses before it decides anything has it too.
const UndecidedTrailer = "weir-undecided"
