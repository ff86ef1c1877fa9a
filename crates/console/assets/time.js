// Shows times in the browser's zone, and works the time slider. The server knows only UTC.

const TIME_FORMAT = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });

/** A date as the value of a datetime-local field. */
const localValue = (date) => new Date(date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
const utcMoment = (date) => `${date.toISOString().slice(0, 19)}Z`;

/** The date at which the slider stands; null for now. */
function sliderDate(slider) {
  const second = JSON.parse(slider.dataset.stops)[slider.value];
  return second ? new Date(second * 1000) : null;
}

function describeSlider(slider) {
  const date = sliderDate(slider);
  slider.ariaValueText = date ? TIME_FORMAT.format(date) : "Now";
}

onEveryPage(() => {
  for (const node of findAll("time, [data-time]")) {
    node.title = node.dateTime ?? node.dataset.time;
    node.textContent = TIME_FORMAT.format(new Date(node.title));
  }
  for (const field of findAll("[type=datetime-local][value]")) field.value = localValue(new Date(`${field.defaultValue}Z`));
  findAll("#slider").forEach(describeSlider);
});

on("formdata", "form", (form, { formData }) => {
  for (const field of findAll("[type=datetime-local]", form)) {
    if (field.value) formData.set(field.name, utcMoment(new Date(field.value)));
  }
});

on("input", "#slider", (slider) => {
  describeSlider(slider);
  const field = find(".timeline [name=at]");
  if (field) field.value = localValue(sliderDate(slider) ?? new Date());
});

on("change", "#slider", (slider) => {
  const date = sliderDate(slider);
  visit(slider.dataset.url + (date ? `&at=${utcMoment(date)}` : ""));
});
