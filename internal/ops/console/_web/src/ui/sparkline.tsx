// A chart without axes for a cell of a table. The figure beside it says the same in words.

const width = 100;
const height = 24;

/** Draws values from 0 to max, in the colour --tone. A null leaves a gap. */
export function Sparkline({ values, max }: { values: (number | null)[]; max: number }) {
  const x = (i: number) => ((width * i) / Math.max(values.length - 1, 1)).toFixed(1);
  const y = (value: number) => (height - 1 - ((height - 2) * value) / (max || 1)).toFixed(1);

  let line = "";
  let area = "";
  values.forEach((value, i) => {
    if (value === null) return;
    const point = `${x(i)} ${y(value)}`;
    const begins = values[i - 1] == null;

    line += begins ? `M${point}` : `L${point}`;
    area += begins ? `M${x(i)} ${height}L${point}` : `L${point}`;
    if (values[i + 1] == null) area += `V${height}Z`;
  });

  return (
    <svg class="sparkline" viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
      <path class="area" d={area} />
      <path class="line" d={line} />
    </svg>
  );
}
