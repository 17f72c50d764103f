//! Generated from `schema/` by `BLESS=1 cargo test --test codec generated`.

use crate::{DecodeError, EncodeError, Message, Reader, Writer};

/// `DescribeClientQuotasRequest`, versions 0-1.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DescribeClientQuotasRequest<'a> {
    pub components: Vec<ComponentData<'a>>,
    pub strict: bool,
}

impl<'a> Message<'a> for DescribeClientQuotasRequest<'a> {
    const NAME: &'static str = "DescribeClientQuotasRequest";
    const API_KEY: Option<i16> = Some(48);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(1);

    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            components: r.array(flexible, 4, |r| ComponentData::read(r, version))?,
            strict: r.bool()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.array(flexible, &self.components, |w, it| it.write(w, version))?;
        w.bool(self.strict);
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeClientQuotasRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentData<'a> {
    pub entity_type: &'a str,
    pub match_type: i8,
    pub _match: Option<&'a str>,
}

impl Default for ComponentData<'_> {
    fn default() -> Self {
        Self {
            entity_type: "",
            match_type: 0,
            _match: Some(""),
        }
    }
}

impl<'a> ComponentData<'a> {
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            entity_type: r.string(flexible)?,
            match_type: r.i8()?,
            _match: r.nullable_string(flexible)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    #[inline]
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.entity_type)?;
        w.i8(self.match_type);
        w.nullable_string(flexible, self._match)?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// `DescribeClientQuotasResponse`, versions 0-1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribeClientQuotasResponse<'a> {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub error_message: Option<&'a str>,
    pub entries: Option<Vec<EntryData<'a>>>,
}

impl Default for DescribeClientQuotasResponse<'_> {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: Some(""),
            entries: Some(Vec::new()),
        }
    }
}

impl<'a> Message<'a> for DescribeClientQuotasResponse<'a> {
    const NAME: &'static str = "DescribeClientQuotasResponse";
    const API_KEY: Option<i16> = Some(48);
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: Option<i16> = Some(1);

    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(flexible)?,
            entries: r.nullable_array(flexible, 3, |r| EntryData::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.throttle_time_ms(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.message(flexible, self.error_message)?;
        w.nullable_array(flexible, self.entries.as_deref(), |w, it| {
            it.write(w, version)
        })?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeClientQuotasResponse`].
#[derive(Clone, Debug, PartialEq, Default)]
pub struct EntryData<'a> {
    pub entity: Vec<EntityData<'a>>,
    pub values: Vec<ValueData<'a>>,
}

impl<'a> EntryData<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            entity: r.array(flexible, 3, |r| EntityData::read(r, version))?,
            values: r.array(flexible, 10, |r| ValueData::read(r, version))?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.array(flexible, &self.entity, |w, it| it.write(w, version))?;
        w.array(flexible, &self.values, |w, it| it.write(w, version))?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeClientQuotasResponse`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntityData<'a> {
    pub entity_type: &'a str,
    pub entity_name: Option<&'a str>,
}

impl Default for EntityData<'_> {
    fn default() -> Self {
        Self {
            entity_type: "",
            entity_name: Some(""),
        }
    }
}

impl<'a> EntityData<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            entity_type: r.string(flexible)?,
            entity_name: r.nullable_string(flexible)?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.entity_type)?;
        w.nullable_string(flexible, self.entity_name)?;
        w.end_struct(flexible);
        Ok(())
    }
}

/// Part of [`DescribeClientQuotasResponse`].
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ValueData<'a> {
    pub key: &'a str,
    pub value: f64,
}

impl<'a> ValueData<'a> {
    #[inline]
    fn read(r: &mut Reader<'a>, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let it = Self {
            key: r.string(flexible)?,
            value: r.f64()?,
        };
        r.end_struct(flexible)?;
        Ok(it)
    }

    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(flexible, self.key)?;
        w.f64(self.value);
        w.end_struct(flexible);
        Ok(())
    }
}
