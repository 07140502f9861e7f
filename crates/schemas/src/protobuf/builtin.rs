//! The files beyond `google/protobuf` that a schema may import without a reference.

/// The text of such a file: its types and numbers, without options.
pub fn text(file: &str) -> Option<String> {
    let (package, import, body) = match file {
        "confluent/meta.proto" => ("confluent", "descriptor", meta()),
        "confluent/type/decimal.proto" => {
            ("confluent.type", "", message("Decimal", "bytes value, uint32 precision, int32 scale"))
        }
        "confluent/type/variant.proto" => ("confluent.type", "", message("Variant", "bytes metadata, bytes value")),
        _ => {
            let (import, body) = google_type(file.strip_prefix("google/type/")?.strip_suffix(".proto")?)?;
            ("google.type", import, body)
        }
    };
    let import = if import.is_empty() { String::new() } else { format!("import 'google/protobuf/{import}.proto';") };
    Some(format!("syntax = 'proto3'; package {package}; {import} {body}"))
}

fn meta() -> String {
    let mut text = message("Meta", "string doc, map<string,string> params, repeated string tags, repeated Rule rules");
    text += &message("Rule", "string name, string doc, string expr, string sql");
    let elements =
        [("File", "file"), ("Message", "message"), ("Field", "field"), ("Enum", "enum"), ("EnumValue", "enum_value")];
    for (kind, name) in elements {
        text += &format!("extend google.protobuf.{kind}Options {{ Meta {name}_meta = 1088; }}");
    }
    text
}

/// The file of `google/protobuf` that it imports, if any, and its declarations.
fn google_type(name: &str) -> Option<(&'static str, String)> {
    let body = match name {
        "calendar_period" => {
            constants("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR")
        }
        "color" => message("Color", "float red, float green, float blue, google.protobuf.FloatValue alpha"),
        "date" => message("Date", "int32 year, int32 month, int32 day"),
        "datetime" => {
            "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5;
               int32 seconds = 6; int32 nanos = 7;
               oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }
             message TimeZone { string id = 1; string version = 2; }"
                .to_owned()
        }
        "dayofweek" => {
            constants("DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY")
        }
        "decimal" => message("Decimal", "string value"),
        "expr" => message("Expr", "string expression, string title, string description, string location"),
        "fraction" => message("Fraction", "int64 numerator, int64 denominator"),
        "interval" => message("Interval", "google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time"),
        "latlng" => message("LatLng", "double latitude, double longitude"),
        "localized_text" => message("LocalizedText", "string text, string language_code"),
        "money" => message("Money", "string currency_code, int64 units, int32 nanos"),
        "month" => constants(
            "Month",
            "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER",
        ),
        "phone_number" => "message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; }
               oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }"
            .to_owned(),
        "postal_address" => message(
            "PostalAddress",
            "int32 revision, string region_code, string language_code, string postal_code, string sorting_code, \
             string administrative_area, string locality, string sublocality, repeated string address_lines, \
             repeated string recipients, string organization",
        ),
        "quaternion" => message("Quaternion", "double x, double y, double z, double w"),
        "timeofday" => message("TimeOfDay", "int32 hours, int32 minutes, int32 seconds, int32 nanos"),
        _ => return None,
    };
    let import = match name {
        "color" => "wrappers",
        "datetime" => "duration",
        "interval" => "timestamp",
        _ => "",
    };
    Some((import, body))
}

/// Numbers the fields from 1.
fn message(name: &str, fields: &str) -> String {
    let body: String = fields.split(", ").zip(1..).map(|(field, number)| format!("{field} = {number};")).collect();
    format!("message {name} {{ {body} }}")
}

/// Numbers the constants from 0.
fn constants(name: &str, constants: &str) -> String {
    let body: String = constants.split(' ').zip(0..).map(|(name, number)| format!("{name} = {number};")).collect();
    format!("enum {name} {{ {body} }}")
}
