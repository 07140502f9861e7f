mod avro;
mod json;
mod protobuf;
mod registry;
