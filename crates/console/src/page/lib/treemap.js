// Divides a rectangle among items, so that the area of each is in proportion to its size.

/** `items` have a positive `size`, and the largest is first. Returns them with `left`, `top`, `width` and `height`. */
export function treemap(items, box) {
  if (items.length <= 1) return items.map((item) => ({ ...item, ...box }));
  const total = items.reduce((sum, item) => sum + item.size, 0);
  let cut = 1;
  let first = items[0].size;
  while (cut < items.length - 1 && first + items[cut].size / 2 < total / 2) first += items[cut++].size;

  // The cut goes across the longer side, which keeps the tiles close to squares.
  const [start, length] = box.width > box.height ? ["left", "width"] : ["top", "height"];
  const taken = (box[length] * first) / total;
  return [
    ...treemap(items.slice(0, cut), { ...box, [length]: taken }),
    ...treemap(items.slice(cut), { ...box, [start]: box[start] + taken, [length]: box[length] - taken }),
  ];
}
