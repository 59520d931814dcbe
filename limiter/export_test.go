package limiter

const MaxInline = maxInline
