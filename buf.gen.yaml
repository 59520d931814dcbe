version: v2
inputs:
  - directory: proto
plugins:
  - local: dist/tools/protoc-gen-go
    out: proto
    opt: paths=source_relative
  - local: dist/tools/protoc-gen-go-grpc
    out: proto
    opt: paths=source_relative
