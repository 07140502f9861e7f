//! Draws the figures as SVG files: one for each part, with a panel for each metric and a line for
//! each system. The background is opaque, so that they read the same in light and dark pages.

use std::ops::Range;
use std::path::Path;

use plotters::coord::Shift;
use plotters::prelude::*;

use super::figures::{ACK_P50, ACK_P99, CPU_PER_GB, CPU_PER_MILLION, DISK, Figures, MEMORY, RATE, SYSTEMS, distinct};
use super::fixed_rate::VARIANTS;
use crate::report::Result;

struct Plot {
    part: &'static str,
    title: &'static str,
    x_axis: &'static str,
    metrics: &'static [&'static str],
    /// Whether all panels have the same y axis.
    shares_y_axis: bool,
}

const PLOTS: [Plot; 4] = [
    Plot {
        part: "load",
        title: "Latency against load, up to saturation: keyed records of 1 KiB, three replicas",
        x_axis: "offered load (records a second)",
        metrics: &[ACK_P50, ACK_P99, CPU_PER_GB, RATE],
        shares_y_axis: false,
    },
    Plot {
        part: "partitions",
        title: "The same load on more partitions: keyed records of 1 KiB, three replicas",
        x_axis: "partitions",
        metrics: &[ACK_P99, CPU_PER_GB, DISK, MEMORY],
        shares_y_axis: false,
    },
    Plot {
        part: "connections",
        title: "The same load over more connections: one record a request, one replica",
        x_axis: "connections",
        metrics: &[CPU_PER_MILLION, MEMORY],
        shares_y_axis: false,
    },
    Plot {
        part: "records",
        title: "Brokers' CPU for the same bytes a second in larger records: three replicas",
        x_axis: "size of a record (bytes)",
        metrics: &[VARIANTS[3].0, VARIANTS[2].0, VARIANTS[1].0, VARIANTS[0].0],
        shares_y_axis: true,
    },
];

/// One for each of the [`SYSTEMS`]. They also differ for people who are colour-blind.
const COLOURS: [RGBColor; 3] = [RGBColor(0, 114, 178), RGBColor(230, 159, 0), RGBColor(170, 51, 119)];
const INK: RGBColor = RGBColor(31, 41, 51);
const GRID: RGBColor = RGBColor(222, 226, 230);
const WIDTH: u32 = 840;
const HEADER_HEIGHT: u32 = 64;
const PANEL_HEIGHT: u32 = 290;

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
/// The points of each of the [`SYSTEMS`], from left to right.
type Lines = [Vec<(f64, f64)>; 3];

/// Draws the plots that have figures.
pub fn draw(figures: &Figures, directory: &Path) -> Result {
    for plot in PLOTS {
        let mut panels = Vec::from_iter(plot.metrics.iter().map(|metric| (*metric, lines(figures, plot.part, metric))));
        panels.retain(|(_, lines)| lines.iter().any(|line| !line.is_empty()));
        if panels.is_empty() {
            continue;
        }
        let (file, rows) = (directory.join(format!("versus-{}.svg", plot.part)), panels.len().div_ceil(2));
        let image = SVGBackend::new(&file, (WIDTH, HEADER_HEIGHT + PANEL_HEIGHT * rows as u32)).into_drawing_area();
        image.fill(&WHITE)?;
        let (header, body) = image.split_vertically(HEADER_HEIGHT);
        draw_header(&header, plot.title, &panels[0].1)?;
        for (area, (metric, lines)) in body.split_evenly((rows, 2)).iter().zip(&panels) {
            let on_this_axis = panels.iter().filter(|(other, _)| plot.shares_y_axis || other == metric);
            let values = Vec::from_iter(on_this_axis.flat_map(|(_, lines)| lines.concat()).map(|(_, y)| y));
            draw_panel(area, [plot.x_axis, metric], lines, ticks_around(&values))?;
        }
        image.present()?;
        println!("drew {}", file.display());
    }
    Ok(())
}

/// Leaves out zeroes, which have no place on a logarithmic axis.
fn lines(figures: &Figures, part: &str, metric: &str) -> Lines {
    SYSTEMS.map(|(_, system)| {
        let medians = figures.medians(system).into_iter();
        let own = medians.filter(|(key, y)| key.part == part && key.metric == metric && y.is_normal());
        let points = own.filter_map(|(key, y)| Some((key.case.split(' ').next()?.parse::<f64>().ok()?, y)));
        let mut points = Vec::from_iter(points);
        points.sort_by(|left, right| left.0.total_cmp(&right.0));
        points
    })
}

fn draw_header(area: &Area, title: &str, lines: &Lines) -> Result {
    area.draw(&Text::new(title, (16, 12), font(19)))?;
    let drawn = SYSTEMS.iter().zip(COLOURS).zip(lines).filter(|(_, line)| !line.is_empty());
    for ((((_, label), colour), _), left) in drawn.zip((16..).step_by(130)) {
        area.draw(&PathElement::new([(left, 48), (left + 24, 48)], colour.stroke_width(3)))?;
        area.draw(&Text::new(*label, (left + 30, 42), font(16)))?;
    }
    Ok(area.draw(&Text::new("All axes are logarithmic.", (WIDTH as i32 - 170, 42), font(16)))?)
}

fn draw_panel(area: &Area, [x_axis, y_axis]: [&str; 2], lines: &Lines, y_ticks: Vec<f64>) -> Result {
    let x_ticks = distinct(lines.iter().flatten().map(|(x, _)| *x));
    let (x_range, y_range) = (range_of(&x_ticks, 1.25), range_of(&y_ticks, 1.05));
    let mut chart = ChartBuilder::on(area).margin(12).x_label_area_size(44).y_label_area_size(64).build_cartesian_2d(
        x_range.log_scale().with_key_points(x_ticks),
        y_range.log_scale().with_key_points(y_ticks),
    )?;
    chart
        .configure_mesh()
        .x_desc(x_axis)
        .y_desc(y_axis)
        .x_label_formatter(&tick_label)
        .y_label_formatter(&tick_label)
        .label_style(font(15))
        .axis_desc_style(font(16))
        .axis_style(INK)
        .bold_line_style(GRID)
        .draw()?;
    for (line, colour) in lines.iter().zip(COLOURS) {
        chart.draw_series(LineSeries::new(line.iter().copied(), colour.stroke_width(2)))?;
        chart.draw_series(line.iter().map(|point| Circle::new(*point, 4, colour.filled())))?;
    }
    Ok(())
}

fn font(size: u32) -> TextStyle<'static> {
    ("sans-serif", size).into_font().color(&INK)
}

/// From the least value to the greatest, with this factor of margin on both sides.
fn range_of(values: &[f64], space: f64) -> Range<f64> {
    values.iter().copied().fold(f64::MAX, f64::min) / space..values.iter().copied().fold(0.0, f64::max) * space
}

/// Round numbers that enclose the values: powers of ten, and in a narrow range their doubles and
/// halves, too.
fn ticks_around(values: &[f64]) -> Vec<f64> {
    let Range { start, end } = range_of(values, 1.01);
    let factors: &[f64] = if end / start > 500.0 { &[1.0] } else { &[1.0, 2.0, 5.0] };
    let all = Vec::from_iter((-4..12).flat_map(|power| factors.iter().map(move |factor| factor * 10f64.powi(power))));
    let first = all.iter().rposition(|tick| *tick <= start).unwrap_or(0);
    let last = all.iter().position(|tick| *tick >= end).unwrap_or(all.len() - 1);
    all[first..=last].to_vec()
}

fn tick_label(value: &f64) -> String {
    match *value {
        bytes if bytes % 1024.0 == 0.0 && bytes % 1000.0 != 0.0 => format!("{} Ki", bytes / 1024.0),
        large if large >= 1000.0 => format!("{}k", large / 1000.0),
        small => (small as f32).to_string(),
    }
}
