package grpcapi

import (
	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionv1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// protoFiles are the files that reflection describes: those that services brought along, and those of
// generated code.
type protoFiles struct{ own protoregistry.Files }

// serve registers both versions of reflection.
func (p *protoFiles) serve(s reflection.GRPCServer) {
	options := reflection.ServerOptions{Services: s, DescriptorResolver: p}
	reflectionv1.RegisterServerReflectionServer(s, reflection.NewServerV1(options))
	reflectionv1alpha.RegisterServerReflectionServer(s, reflection.NewServer(options)) // many clients know only this version
}

// add adds a file and those that it imports.
func (p *protoFiles) add(file protoreflect.FileDescriptor) {
	if p.own.RegisterFile(file) != nil {
		return // it is there already
	}
	for i := range file.Imports().Len() {
		p.add(file.Imports().Get(i).FileDescriptor)
	}
}

func (p *protoFiles) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if file, err := p.own.FindFileByPath(path); err == nil {
		return file, nil
	}
	return protoregistry.GlobalFiles.FindFileByPath(path)
}

func (p *protoFiles) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d, err := p.own.FindDescriptorByName(name); err == nil {
		return d, nil
	}
	return protoregistry.GlobalFiles.FindDescriptorByName(name)
}
