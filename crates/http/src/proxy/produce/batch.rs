//! `POST /topics/T`: a list of records. None is sent unless all can be encoded.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use raftsman_client::{Acked, ClientError, ProducerRecord};
use raftsman_schemas::registry::wire::Part;
use serde_json::json;
use tokio::time::Instant;

use super::encoder::{Choice, Encoder};
use super::{BODY_BYTES, Placement, find_topic, headers, memory_of};
use crate::proxy::answer::{Answer, Failure};
use crate::proxy::call::{Call, PATIENCE};
use crate::proxy::fields::Field;
use crate::proxy::media::{DataFormat, format_of_body};
use crate::proxy::users::{Charge, User};

const RECORDS_MAX: usize = 50_000;

pub(crate) async fn produce(call: Call, body: Body) -> Answer {
    let (user, in_path) = (call.user()?, call.partition()?);
    let (body, mut charge) = call.read(&user, body, BODY_BYTES).await?;
    let format = format_of_body(call.header("content-type"))?;
    let names = ["records", "key_schema", "key_schema_id", "value_schema", "value_schema_id"];
    let [list, key_schema, key_id, value_schema, value_id] = Field::of_body(&body)?.fields(names)?;
    let count = list.items("a record", RECORDS_MAX)?.len();
    charge.add(&user, count * size_of::<[Field<'_>; 4]>()).await?;
    let given = list.items("a record", RECORDS_MAX)?.into_iter();
    let given = given.map(|it| it.fields(["key", "value", "partition", "headers"])).collect::<Result<Vec<_>, _>>()?;
    if given.is_empty() {
        return Err(list.invalid("must have at least one record"));
    }
    let is_used = |field: usize| given.iter().any(|record| record[field].json.is_some());
    let keys = choose(Part::Key, is_used(0), format, key_schema, key_id)?;
    let values = choose(Part::Value, is_used(1), format, value_schema, value_id)?;
    let placement = Placement::new(find_topic(&call).await?);
    let keys = Encoder::new(&call, Part::Key, &keys).await?;
    let values = Encoder::new(&call, Part::Value, &values).await?;
    let mut records = Vec::new();
    for (index, [key, value, partition, header_list]) in given.into_iter().enumerate() {
        let encode = || {
            let record = ProducerRecord {
                topic: placement.topic.name.clone(),
                partition: in_path.or(partition.number()?),
                timestamp_ms: None,
                key: keys.encode(key)?,
                value: values.encode(value)?,
                headers: headers(header_list)?,
            };
            Ok((placement.partition(&record)?, record))
        };
        let placed =
            encode().map_err(|it: Failure| Failure::new(it.code, format!("record {index}: {}", it.message)))?;
        charge.add(&user, memory_of(&placed.1)).await?;
        records.push(placed);
    }
    drop(body);
    let written = tokio::spawn(async move { answer(write(&user, records).await, [keys, values], charge) });
    written.await.map_err(|error| Failure::new(500, error.to_string()))
}

fn choose(part: Part, is_used: bool, format: DataFormat, text: Field<'_>, id: Field<'_>) -> Result<Choice, Failure> {
    let choice = Choice { format: Some(format), id: id.number()?, text: text.unquoted(), ..Choice::default() };
    if !matches!(format, DataFormat::Schema(_)) || choice.id.is_some() || choice.text.is_some() {
        return Ok(choice);
    }
    match (is_used, part) {
        (false, _) => Ok(Choice { format: Some(DataFormat::Binary), ..choice }),
        (true, Part::Key) => Err(Failure::new(42201, "records with keys need key_schema or key_schema_id")),
        (true, Part::Value) => Err(Failure::new(42202, "records with values need value_schema or value_schema_id")),
    }
}

async fn write(user: &User, records: Vec<(i32, ProducerRecord)>) -> Vec<Result<Acked, ClientError>> {
    let (deadline, mut deliveries, mut outcomes) = (Instant::now() + PATIENCE, Vec::new(), Vec::new());
    for (partition, record) in records {
        deliveries.push(user.producer.send_until(record, partition, deadline).await);
    }
    for delivery in deliveries {
        outcomes.push(async { delivery?.await }.await);
    }
    outcomes
}

/// The status is 200 if any record was written, so that clients do not repeat those.
fn answer(outcomes: Vec<Result<Acked, ClientError>>, encoders: [Encoder; 2], charge: Charge) -> Response {
    let status = match outcomes.first() {
        Some(Err(error)) if outcomes.iter().all(Result::is_err) => Failure::from(error.clone()).status(),
        _ => StatusCode::OK,
    };
    let offsets = outcomes.into_iter().map(|outcome| match outcome.map_err(Failure::from) {
        Ok(it) => json!({ "partition": it.partition, "offset": it.offset, "error_code": null, "error": null }),
        Err(it) => json!({ "partition": null, "offset": null, "error_code": it.code, "error": it.message }),
    });
    let offsets = offsets.map(|offset| offset.to_string()).collect::<Vec<_>>().join(",");
    let [key_id, value_id] = encoders.map(|encoder| json!(encoder.schema.map(|(version, _)| version.id)));
    let body = format!(r#"{{"offsets":[{offsets}],"key_schema_id":{key_id},"value_schema_id":{value_id}}}"#);
    (status, Body::from(charge.into_answer(body))).into_response()
}
