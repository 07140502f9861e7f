mod avro;
mod json;
mod protobuf;
mod readable;
mod registry;
mod sample;
