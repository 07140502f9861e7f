mod agreement;
mod conversion;
mod reading;
mod support;
