//! Reads metrics in the format of OpenTelemetry: the protobuf message `MetricsData`.
//!
//! Only the parts that Kafka's clients use are read: gauges and sums. The payload comes from a client, so it may be
//! malformed. Reading takes time in proportion to its length, and copies nothing.

use std::borrow::Cow;

use super::protobuf::{Fields, Malformed, Wire};

/// A part of the payload.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Item<'a> {
    /// A fact about the client, such as its group.
    About(Label<'a>),
    Point(Point<'a>),
}

/// A name and a value.
pub(crate) type Label<'a> = (&'a str, Cow<'a, str>);

/// One value of a metric.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Point<'a> {
    pub metric: &'a str,
    pub kind: Kind,
    pub labels: Vec<Label<'a>>,
    pub value: f64,
}

/// The meaning of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// The current value.
    Gauge,
    /// The increase of a counter since the last push.
    Increase,
    /// The value of a counter.
    Total,
}

/// The number of a sum's temporality that means deltas.
const DELTA: u64 = 1;

/// Calls `visit` for each part of the payload, in order.
pub(crate) fn read<'a>(
    payload: &'a [u8],
    visit: &mut impl FnMut(Item<'a>),
) -> Result<(), Malformed> {
    for resource_metrics in parts(payload, 1) {
        let resource_metrics = resource_metrics?;
        for resource in parts(resource_metrics, 1) {
            for attribute in parts(resource?, 1) {
                visit(Item::About(label(attribute?)?));
            }
        }
        for scope_metrics in parts(resource_metrics, 2) {
            for metric in parts(scope_metrics?, 2) {
                read_metric(metric?, visit)?;
            }
        }
    }
    Ok(())
}

fn read_metric<'a>(metric: &'a [u8], visit: &mut impl FnMut(Item<'a>)) -> Result<(), Malformed> {
    let mut name = "";
    for text in parts(metric, 1) {
        name = utf8(text?)?;
    }
    for gauge in parts(metric, 5) {
        read_points(gauge?, name, Kind::Gauge, visit)?;
    }
    for sum in parts(metric, 7) {
        let sum = sum?;
        let is_monotonic = number(sum, 3)? == 1;
        let kind = match (is_monotonic, number(sum, 2)? == DELTA) {
            (true, true) => Kind::Increase,
            (true, false) => Kind::Total,
            (false, _) => Kind::Gauge,
        };
        read_points(sum, name, kind, visit)?;
    }
    Ok(())
}

fn read_points<'a>(
    data: &'a [u8],
    metric: &'a str,
    kind: Kind,
    visit: &mut impl FnMut(Item<'a>),
) -> Result<(), Malformed> {
    for point in parts(data, 1) {
        let mut labels = Vec::new();
        let mut value = None;
        for field in Fields(point?) {
            match field? {
                (4, it) => value = it.number().map(f64::from_bits).or(value),
                (6, it) => value = it.number().map(|bits| bits.cast_signed() as f64).or(value),
                (7, Wire::Bytes(attribute)) => labels.push(label(attribute)?),
                _ => {}
            }
        }
        if let Some(value) = value {
            visit(Item::Point(Point {
                metric,
                kind,
                labels,
                value,
            }));
        }
    }
    Ok(())
}

/// Reads a `KeyValue`. Lists and maps have an empty text.
fn label(attribute: &[u8]) -> Result<Label<'_>, Malformed> {
    let (mut name, mut text) = ("", Cow::Borrowed(""));
    for field in Fields(attribute) {
        match field? {
            (1, Wire::Bytes(key)) => name = utf8(key)?,
            (2, Wire::Bytes(value)) => {
                for field in Fields(value) {
                    let (field, value) = field?;
                    text = match (field, value, value.number()) {
                        (1, Wire::Bytes(value), _) => utf8(value)?.into(),
                        (2, _, Some(value)) => (value != 0).to_string().into(),
                        (3, _, Some(value)) => value.cast_signed().to_string().into(),
                        (4, _, Some(bits)) => f64::from_bits(bits).to_string().into(),
                        _ => continue,
                    };
                }
            }
            _ => {}
        }
    }
    Ok((name, text))
}

fn utf8(bytes: &[u8]) -> Result<&str, Malformed> {
    std::str::from_utf8(bytes).map_err(|_| Malformed)
}

/// The last number with this field's number in a message, or 0.
fn number(message: &[u8], wanted: u64) -> Result<u64, Malformed> {
    let mut last = 0;
    for field in Fields(message) {
        let (found, value) = field?;
        if found == wanted {
            last = value.number().unwrap_or(last);
        }
    }
    Ok(last)
}

/// The bytes of all fields of a message with this number.
fn parts(message: &[u8], wanted: u64) -> impl Iterator<Item = Result<&[u8], Malformed>> {
    Fields(message).filter_map(move |field| match field {
        Ok((number, Wire::Bytes(bytes))) => (number == wanted).then_some(Ok(bytes)),
        Ok(_) => None,
        Err(malformed) => Some(Err(malformed)),
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    fn varint(mut value: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        while value > 0x7f {
            bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
        bytes
    }

    /// A field with bytes.
    fn bytes(number: u64, content: &[u8]) -> Vec<u8> {
        let len = varint(content.len() as u64);
        [varint(number << 3 | 2), len, content.to_vec()].concat()
    }

    fn attribute(number: u64, (name, value): (&str, &str)) -> Vec<u8> {
        let value = bytes(1, value.as_bytes());
        let both = [bytes(1, name.as_bytes()), bytes(2, &value)].concat();
        bytes(number, &both)
    }

    /// A metric with one point. Kinds are encoded as Kafka's Java client does it.
    pub(crate) fn metric(name: &str, kind: Kind, value: f64, labels: &[(&str, &str)]) -> Vec<u8> {
        let labels = labels.iter().map(|label| attribute(7, *label));
        let value = [vec![4 << 3 | 1], value.to_le_bytes().to_vec()].concat();
        let point = bytes(1, &[labels.collect::<Vec<_>>().concat(), value].concat());
        let data = match kind {
            Kind::Gauge => bytes(5, &point),
            Kind::Increase => bytes(7, &[point, vec![2 << 3, 1, 3 << 3, 1]].concat()),
            Kind::Total => bytes(7, &[point, vec![2 << 3, 2, 3 << 3, 1]].concat()),
        };
        bytes(2, &[bytes(1, name.as_bytes()), data].concat())
    }

    /// A payload of a client with these metrics.
    pub(crate) fn payload(about: &[(&str, &str)], metrics: &[Vec<u8>]) -> Vec<u8> {
        let about = about.iter().map(|label| attribute(1, *label));
        let about = bytes(1, &about.collect::<Vec<_>>().concat());
        bytes(1, &[about, bytes(2, &metrics.concat())].concat())
    }

    #[test]
    fn gauges_and_sums_are_read() {
        let metrics = [
            metric("a", Kind::Gauge, 1.5, &[("topic", "t")]),
            metric("b", Kind::Increase, 2.0, &[]),
            metric("c", Kind::Total, 3.0, &[]),
        ];
        let payload = payload(&[("group_id", "g")], &metrics);
        let mut items = Vec::new();
        read(&payload, &mut |item| items.push(item)).unwrap();
        let point = |metric, kind, value, labels: &[Label<'static>]| {
            Item::Point(Point {
                metric,
                kind,
                labels: labels.to_vec(),
                value,
            })
        };
        let expected = [
            Item::About(("group_id", "g".into())),
            point("a", Kind::Gauge, 1.5, &[("topic", "t".into())]),
            point("b", Kind::Increase, 2.0, &[]),
            point("c", Kind::Total, 3.0, &[]),
        ];
        assert_eq!(items, expected);
    }

    #[test]
    fn malformed_payloads_are_refused_wherever_they_end() {
        let whole = payload(&[], &[metric("a", Kind::Gauge, 1.0, &[("b", "c")])]);
        assert_eq!(read(&whole, &mut |_| ()), Ok(()));
        for len in 1..whole.len() {
            assert_eq!(read(&whole[..len], &mut |_| ()), Err(Malformed), "{len}");
        }
        for hostile in [
            &[0xff; 20][..],
            &[0x0b],
            &[0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f],
        ] {
            assert_eq!(read(hostile, &mut |_| ()), Err(Malformed));
        }
        let no_text = payload(&[], &[bytes(2, &bytes(1, &[0xff]))]);
        assert_eq!(read(&no_text, &mut |_| ()), Err(Malformed));
    }
}
