//! Released functions whose errors are text.

use bytes::Bytes;

use crate::base::{Offset, ReadAt};
use crate::event::Page;
use crate::indexes::Indexes;
use crate::keys::Keys;
use crate::layout::Layout;
use crate::log::Inheritance;
use crate::manifest::Manifest;
use crate::packer::{Descriptions, Packer};
use crate::segment::RemoteSegment;
use crate::window::{Extent, Window};

/// An error says why bytes cannot be used.
pub type Result<T> = std::result::Result<T, String>;

impl Page {
    /// [`Self::decode`], with the error as text.
    pub fn read(from: Offset, records: &[u8]) -> Result<Page> {
        Page::decode(from, records).map_err(|why| why.to_string())
    }
}

impl Keys {
    /// [`Self::for_segment`], with the error as text.
    pub fn of(segment: &RemoteSegment, prefix: &str) -> Result<Keys> {
        Keys::for_segment(segment, prefix).map_err(|why| why.to_string())
    }
}

impl Manifest {
    /// [`Self::decode`], with the error as text.
    pub fn parse(text: &[u8]) -> Result<Manifest> {
        Manifest::decode(text).map_err(|why| why.to_string())
    }

    /// [`Self::encode`], with the error as text.
    pub fn text(&self, segment: &RemoteSegment) -> Result<Vec<u8>> {
        self.encode(segment).map_err(|why| why.to_string())
    }
}

impl<'a> Indexes<'a> {
    /// [`Self::from_object`], with the error as text.
    pub fn split(manifest: &Manifest, joined: &'a [u8]) -> Result<Indexes<'a>> {
        Indexes::from_object(manifest, joined).map_err(|why| why.to_string())
    }

    /// [`Self::read_inheritance`], with the error as text.
    pub fn inheritance(&self, segment: &RemoteSegment, log_start: Offset) -> Result<Inheritance> {
        self.read_inheritance(segment, log_start)
            .map_err(|why| why.to_string())
    }
}

impl Layout {
    /// [`Self::new`], with the error as text.
    pub fn of(segment: &RemoteSegment, manifest: Manifest, joined: &[u8]) -> Result<Layout> {
        Layout::new(segment, manifest, joined).map_err(|why| why.to_string())
    }

    /// [`Self::locate`], with the error as text.
    pub fn extent(&self, window: usize) -> Result<Extent> {
        self.locate(window).map_err(|why| why.to_string())
    }
}

impl Window {
    /// [`Self::from_stored`], with the error as text.
    pub fn verify(extent: &Extent, stored: Bytes) -> Result<Window> {
        Window::from_stored(extent, stored).map_err(|why| why.to_string())
    }
}

impl<R: ReadAt> Packer<R> {
    /// [`Self::pack_part`], with the error as text.
    pub fn next_part(&mut self, part_bytes: usize) -> Result<Bytes> {
        self.pack_part(part_bytes).map_err(|why| why.to_string())
    }

    /// [`Self::finish`], with the error as text.
    pub fn describe(self) -> Result<Descriptions> {
        self.finish().map_err(|why| why.to_string())
    }
}
