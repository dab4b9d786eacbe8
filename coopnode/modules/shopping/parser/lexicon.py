"""Lexicon of the shopping list parser, in English, German and French.

Entries are lowercase, and each table covers all languages because lists mix them. A new language also needs its units
in the units module and its number words in `quantities`.
"""

from __future__ import annotations

import re


def _word_set(text: str) -> frozenset[str]:
    return frozenset(text.split())


def _phrase_set(text: str) -> frozenset[str]:
    return frozenset(phrase.strip() for phrase in text.split(","))


def _inflect(stems: str, endings: str) -> frozenset[str]:
    return frozenset(stem + ending for stem in stems.split() for ending in ("", *endings.split()))


# Around a number

APPROXIMATORS = _word_set(
    "ca circa zirka etwa ungefähr rund knapp gut mind mindestens about approx approximately around roughly min"
    " generous scant heaping env environ ~ ≈ ±"
)
"""Words such as "about" that are ignored before a number."""
RANGE_WORDS = _word_set("- \u2013 \u2014 to or bis oder à ou")
"""Words and dashes between the two numbers of a range: "2 to 3"."""
ARTICLES = _word_set("a an ein eine einen einer eines 'n 'ne un une")
COLLECTIVE_NUMBERS = {
    word: size
    for size, words in (
        (12, "dozen dozens dutzend douzaine douzaines doz dz dtzd dtz"),
        (10, "dizaine dizaines"),
        (15, "quinzaine"),
        (20, "vingtaine"),
        (30, "trentaine"),
        (50, "cinquantaine"),
        (100, "centaine centaines"),
    )
    for word in words.split()
}
"""Number nouns that can be counted: "two dozen", "une dizaine"."""
LIMIT_PHRASES = _phrase_set("max, maximal, höchstens, at least, at most, up to, au moins, au plus, jusqu'à")
"""Phrases such as "at least" that are ignored before a number at the start of a line."""
MULTIPLIERS = _word_set("x × * mal fois times")
DASHES = _word_set("- \u2013 \u2014")
"""Ignored between a quantity and the product. After the product, a remark may follow."""
COUNT_LABELS = _word_set(": - = \u2013 \u2014 qty quantity anzahl menge qté quantité nombre")
"""Words and symbols that introduce a count: "qty 3 hammer", "eggs: 12"."""
CURRENCIES = _word_set("€ $ £ eur euro euros chf usd gbp fr sfr cent cents pence")
SPECIFICATION_UNITS = _word_set(
    "v kv mv w kw wp a ma ah mah wh kwh va hz khz mhz ghz b kb mb gb tb kib mib gib tib ko mo go to lm lux lumen"
    " k °k °c °f ° % ‰ bar psi db dpi mp mpx px ps hp nm ohm ω kω µf mm mm² mm2 mm³ cm cm² cm3 cm³ ccm zoll inch"
    " inches in pouce pouces \" '' ″ gsm g/m² g/m2 km km/h u/min rpm jahre year years ans watt watts volt volts"
    " ampere ampère amp amps bits bit gang gänge vitesses speed grad core cores port ports polig hour hours hr hrs"
    " stunde stunden heure heures h day days tag tage jour minute minutes min minuten week weeks woche wochen month"
    " jours months monat monate mois mg µg mcg iu ie ply lagig loads load grit grain"
)
"""A number before these describes the product and is not a quantity."""
MODEL_BRANDS = _word_set("hp iphone ipad galaxy pixel xbox playstation")
"""A number after these is a model: "2 HP 305 cartridges"."""
FASTENERS_WITHOUT_LENGTH = _word_set(
    "washer washers nut nuts mutter muttern unterlegscheibe unterlegscheiben scheiben rondelle rondelles écrou écrous"
)
"""Fasteners sized by thread alone, so that "x 50" is a count: "nuts M8 x 50" is fifty nuts."""
FASTENERS_WITH_LENGTH = _word_set("bolt bolts screw screws stud studs schraube schrauben vis boulon boulons")
MULTIPACK_WORDS = _word_set("pack pk PK")
"""Case-sensitive: "4 pack" is one pack of four, but the German "4 Pack" is four packs."""
SINGULAR_PACKAGES = _word_set("case box can bag bottle jar tray crate bucket sheet cartridge pouch")
"""In the singular, these are not units after a number above one: "iPhone 15 case"."""

# Between the quantity and the product

CONNECTORS = _word_set("of de d' du des von vom aus à a je zu per with mit avec @ each =")
"""Words such as "of" that link a quantity to the product and are dropped: "2 kg of flour"."""
CONNECTOR_ARTICLES = _word_set("la l' the")
"""Articles that are dropped after one of the `CONNECTORS`: "1 kg de la farine"."""
SIZE_ADJECTIVES = _word_set(
    "small medium large big lg sm heaping rounded packed heaped level generous good scant kleine kleiner kleines"
    " kleinen grosse grosser grosses grossen gute guter gutes gehäufter gehäufte gestrichener gestrichene gestr geh"
    " petite petit petites petits grande grand grandes grands bonne bon bonnes bons rase rases kl"
)
"""Adjectives allowed between a number and its unit: "1 small can", "2 gehäufte EL"."""
BOXES = _word_set("box packet pack bag boîte paquet sachet lot carton packung karton schachtel paket beutel tüte")
"""Before these, a pair of numbers is a size: "screws 4x40 box of 200", unlike "wine 2x6 bottles"."""
BARE_MEASURES = _word_set("kilo litre liter pint quart gallon pound pfund six-pack sixpack")
"""Units that imply a quantity of one when written without a number: "pint of milk", "Pfund Butter"."""
GERMAN_MEASURES = _word_set("kilo liter pfund")
GERMAN_PACKAGES = _word_set(
    "flasche packung päckchen sack dose büchse beutel tüte kiste kasten becher rolle bund tafel paket schale"
    " schachtel netz eimer satz"
)
"""German package words, which precede their contents without a word for "of": "Sack Zement"."""
CONTAINERS = _word_set(
    "bag bags sack sacks beutel säcke bucket buckets eimer box boxes backpack bin bins kanister topf töpfe tonne"
    " koffer sac sacs seau seaux bidon bidons bac bacs poubelle"
)
"""For these, a volume is the size: "bin bags 50 l". German words may end a compound; French ones come first."""
COMPOUND_HEADS = _word_set(
    "opener openers cutter cutters cleaner cleaners rack racks holder holders lid lids à couchage voyage sport"
    " encre toner poubelle congélation"
)
"""A package word before these is part of the product name: "bottle opener", "sac à dos"."""

# Around the product

FILLER_WORDS = _word_set(
    "some any etwas einige mehrere quelques plusieurs several du des noch evtl eventuell ggf perhaps maybe"
    " peut-être please bitte buy need gern gerne + and und et ach oh"
)
"""Words such as "some" or "please" that are ignored at the start of a line."""
REQUEST_PHRASES = _phrase_set(
    "bringst du, holst du, besorgst du, kaufst du, nimmst du, can you, could you, would you, we need, i need,"
    " get, bring, buy, pick up, please, kannst du, könntest du, könnt ihr, bitte, wir brauchen, ich brauche, hol,"
    " kauf, kaufe, peux-tu, pourrais-tu, tu peux, il faut, il nous faut, prends, achète, acheter, prendre, i'd like,"
    " we'd like, i would like, we would like, do you have, have you got, looking for, können sie, könnten sie,"
    " haben sie, habt ihr, hast du, ich hätte, wir hätten, ich möchte, wir möchten, ich suche, wir suchen, je"
    " voudrais, nous voudrions, j'aimerais, j'ai besoin, nous avons besoin, on a besoin, je cherche, avez-vous,"
    " as-tu, pouvez-vous, pourriez-vous, n b"
)
"""Phrases such as "we need" that are ignored at the start of a line, up to three words long.

"n. B." is German recipe shorthand for "as needed".
"""
OBJECT_PRONOUNS = _word_set("me us mir uns nous")
"""Pronouns that are ignored after one of the `REQUEST_PHRASES`: "bring us some milk"."""
REQUEST_ENDINGS = _word_set("mit mitbringen besorgen kaufen einkaufen holen bestellen reservieren zurücklegen")
"""Final verbs and particles of German requests: "Bringst du 2 kg Mehl mit?"."""
VAGUE_AMOUNTS = _word_set(
    "pinch pinches dash splash drizzle knob handful handfuls few little bit prise prisen messerspitze msp schuss"
    " spritzer handvoll bisschen wenig pincée pincées poignée poignées trait peu"
)
"""Amounts too small to buy: "a pinch of salt" is just salt."""

# Remarks

PRICE_PREFIXES = _word_set(
    "max maximal maximum höchstens bis unter under below for für pour à je zu @ ca about etwa environ moins de jusqu'à"
)
EACH = _word_set("each apiece stück pièce st stk")
PER = _word_set("pro per par le la das die der the a je")
"""Words between a price and its unit: "3 € per kg"."""
PREPARATION_ADVERBS = _word_set(
    "finely roughly freshly thinly thickly coarsely lightly loosely firmly tightly gently thoroughly slightly evenly"
    " well very fein grob frisch dünn leicht finement grossièrement fraîchement légèrement bien"
)
PREPARATION_PARTICIPLES = (
    _word_set(
        "chopped diced sliced peeled minced grated melted softened crushed beaten drained rinsed halved quartered cubed"
        " shredded toasted divided sifted sieved seeded deseeded de-seeded trimmed washed ground cooked uncooked cored"
        " cleaned crumbled soaked picked skinned stemmed torn chilled separated shelled pitted stoned deveined squeezed"
        " blanched scrubbed unpeeled cracked julienned boned cooled thawed defrosted boiled hard-boiled soft-boiled"
        " mashed warmed whipped whisked smashed bruised hulled juiced zested slivered shaved flaked snipped packed"
        " strained steamed roasted broken pounded heaped heaping rounded level scant cold warm lukewarm boiling"
        " room-temperature fried split topped scraped pared sifted scored"
    )
    | _inflect(
        "gehackt gewürfelt geschnitten geschält gerieben zerlassen gepresst geschmolzen weich abgetropft halbiert"
        " entkernt gewaschen gehobelt zimmerwarm lauwarm gesiebt gemahlen geraspelt gekocht hartgekocht geröstet"
        " geputzt geviertelt zerdrückt verquirlt aufgetaut eingeweicht entsteint kalt warm kochend feingehackt",
        "e er es en em",
    )
    | _inflect(
        "haché émincé râpé fondu pelé égoutté battu pressé ciselé épluché concassé écrasé moulu tamisé ramolli cuit"
        " lavé rincé dénoyauté épépiné grillé effilé coupé tranché froid tiède bouillant",
        "e s es",
    )
)
"""What the cook does to an ingredient. Some also name products, such as chopped tomatoes."""
PREPARATION_PREPOSITIONS = _word_set(
    "at to in into cut plus from such like preferably ideally including en à nach zum davon coupé coupés coupée coupées"
)
"""Words of a preparation note that need further words after them: "cut into cubes"."""
PREPARATION_WORDS = PREPARATION_PARTICIPLES | PREPARATION_PREPOSITIONS | _word_set("optional ripe facultatif")
"""After a comma, these start a preparation note."""
PREPARATION_MARKERS = _word_set(
    "removed only reserved discarded separated intact attached temperature apart minimum lengthwise"
    " lengthways crosswise their entfernt nur raumtemperatur zimmertemperatur seulement retiré retirés retirées"
    " température"
)
"""Anywhere in a clause, these make it a preparation note: "seeds removed", "white part only"."""
PLUS = _word_set("+ plus and und et")
"""Between two amounts of one product: "1 cup plus 2 tbsp flour"."""
PURPOSES = _phrase_set(
    "to taste, as needed, for dusting, for frying, for greasing, for serving, for brushing, nach geschmack, nach"
    " belieben, nach bedarf, zum braten, zum ausbacken, zum bestäuben, zum einfetten, zum garnieren, zum servieren,"
    " for garnish, for garnishing, for drizzling, for sprinkling, for topping, for deep-frying, for cooking, for"
    " rolling, for dredging, for coating, for dipping, for decoration, for decorating, to serve, to garnish, to"
    " decorate, to finish, to glaze, such as, mixed with, dissolved in, left whole, if needed, if desired, as"
    " required, plus extra, plus more, zum bestreuen, zum anbraten, zum bestreichen, zum frittieren, pour saupoudrer,"
    " pour garnir, au goût, selon goût, pour servir, pour décorer"
)
"""Phrases such as "to taste" that end a recipe line and are not part of the product name."""
REMARK_OPENERS = _word_set(
    "but if not for because see e.g z.b aber falls wenn nicht für weil um siehe ich mais si pas pour parce voir car i"
)
"""Words such as "but" or "if" that start a remark after a comma or dash."""
OR = _word_set("or oder ou alternativ bzw resp")
"""Introduce an alternative quantity: "3 small eggs or 2 large"."""

# Several items on one line

CONJUNCTIONS = _word_set("and und et or oder ou")
"""Join notes about one item: "peeled and diced"."""
DESCRIPTORS = _word_set(
    "size sizes grösse größe gr taille pointure s m l xl xxl red green blue yellow black white grey gray brown"
    " orange pink large small medium big long short new used wide narrow stainless galvanised galvanized wooden"
    " plastic cotton wool metal steel brass round square flat soft hard fresh frozen organic unsalted salted dry"
    " sweet rot rote grün blau gelb schwarz weiss weiß grau braun gross groß grosse große klein kleine mittel lang"
    " kurz neu breit schmal verzinkt edelstahl holz kunststoff baumwolle wolle metall stahl messing rund eckig"
    " flach weich frisch tiefgekühlt bio rouge vert verte bleu bleue jaune noir noire blanc blanche gris grise"
    " grand grande petit petite moyen long longue court courte neuf neuve inox galvanisé bois plastique coton"
    " laine métal acier laiton rond ronde carré plat frais fraîche surgelé doux"
)
"""After a comma, these describe the preceding item: "shirt, blue" is one item."""
SEASONING = _word_set("salt salz sel")
"""Words for salt. "Salt and pepper" is always two items, whereas "nuts and bolts" may be one."""

# Lines without items

LIST_HEADINGS = _phrase_set(
    "shopping list, grocery list, shopping, groceries, ingredients, to buy, list, einkaufsliste, einkaufszettel,"
    " einkauf, einkaufen, zutaten, zutatenliste, besorgungen, liste, liste de courses, courses, ingrédients, à"
    " acheter, achats, item, items, artikel, product, products, produkt, produkte, produit, produits, articles"
)
"""Headings that introduce items to buy."""
INSTRUCTION_HEADINGS = _phrase_set(
    "instructions, method, directions, preparation, how to make it, nutrition, zubereitung, anleitung,"
    " arbeitsschritte, so geht's, nährwerte, préparation, étapes, réalisation"
)
"""Headings that introduce cooking instructions."""
GREETINGS = _word_set(
    "hi hello hey dear hallo hej moin servus liebe lieber liebes guten grüezi bonjour bonsoir salut coucou chère cher"
    " madame monsieur ok okay"
)
FORMAL_GREETING = "sehr geehrte"
"""Opens a formal German letter, followed by any number of names."""
CLOSINGS = _phrase_set(
    "thanks, thank you, thx, cheers, regards, best regards, kind regards, many thanks, best wishes, best, love,"
    " see you, xoxo, danke, vielen dank, danke dir, danke schön, viele grüsse, liebe grüsse, lg, vg, mfg, gruss,"
    " beste grüsse, mit freundlichen grüssen, freundliche grüsse, schöne grüsse, bis später, bis dann, bis gleich,"
    " merci, merci beaucoup, merci d'avance, cordialement, bien cordialement, bien à vous, bises, bisous, à"
    " bientôt, à plus, à ce soir, sent from my iphone, von meinem iphone gesendet, envoyé de mon iphone"
)
SENTENCE_OPENERS = _word_set(
    "i i'm i'll we we're you you're can could would will shall what when where here's this these there it it's"
    " don't if let as so on ich wir ihr du kannst könntest könnt könntet würdest ich brauche hier das dies diese"
    " es wenn kann denk denkt vergiss nicht je j'ai nous vous tu peux peut pourrais pouvez pourriez voici il elle"
    " on ce c'est n'oublie n'oubliez si est-ce quand"
)
"""Words that start sentences rather than items."""
COOKING_IMPERATIVES = _word_set(
    "preheat combine stir whisk knead bake pour drain simmer sprinkle mix add cook melt serve let place fold"
    " bring meanwhile transfer remove spread leave faites ajouter mélanger mettre verser faire laisser préchauffer"
    " incorporer enfourner cuire servir couper battre étaler"
)
"""Start a cooking instruction, as does any French word ending in -ez."""
FUNCTION_WORDS = _word_set("the on it everything all until over into le la les tout jusqu'à dans")
"""Words that confirm a line is an English or French cooking instruction. "Cook top cleaner" has none."""
GERMAN_COOKING_VERBS = _word_set(
    "schlagen rühren verrühren unterrühren geben dazugeben hinzugeben backen kochen lassen schneiden schälen"
    " kneten verkneten mischen vermischen unterheben pürieren braten anbraten servieren bestreuen streichen"
    " bestreichen erhitzen garnieren abkühlen formen ausrollen verteilen vermengen"
)
"""End a German cooking instruction."""
HEADER_FIELDS = _word_set(
    "from to cc bcc subject date sent reply-to von an betreff datum gesendet de à objet envoyé prep cook total rest"
    " servings difficulty cuisine calories zubereitungszeit schwierigkeit préparation difficulté tel phone telefon"
)
"""Field names in email and recipe headers, before a colon."""
RECIPE_METADATA = _phrase_set(
    "serves, makes, yield, yields, prep time, cook time, cooking time, total time, time, ergibt, arbeitszeit,"
    " gesamtzeit, backzeit, kochzeit, temps de cuisson, temps de préparation, cuisson, repos"
)
"""Start a recipe header line that contains a number."""
FOR = _word_set("for für pour")
SERVING_WORDS = _word_set("people persons servings portions personen portionen personnes parts")
"""End a recipe header line: "for 4 people"."""

GTIN_LABELS = _word_set("ean gtin isbn upc barcode ean-13 gtin-13 ean13 gtin13 strichcode code-barres")
"""Ignored before a GTIN."""

NON_ITEM_WORDS = _word_set(
    "to you your the this that these those it them me up back in zu dich sie ihr es que de partir"
)
"""Words showing that a phrase such as "we need" is not followed by a product: "we need to talk"."""
REQUEST_PATTERN = re.compile(
    r"\b(?:(?:(?:can|could|would|will) you|please|to)(?: please| also| maybe)*"
    r" (?:pick up|get|buy|bring|grab|order|fetch)(?: me| us)?|(?:we|i)(?: also| still|'ll)* need|(?:are|we're) out of"
    r"|do you have|have you got|(?:haben|hätten) sie|avez-vous"
    r"|(?:wir|ich) brauchen?(?: noch| auch)*|brauchen wir(?: noch| auch)*|(?:peux-tu|pourrais-tu|pouvez-vous"
    r"|pourriez-vous|il faut|merci d[e'])(?: aussi)? ?(?:acheter|prendre|ramener|rapporter|apporter)"
    r"|il (?:nous|me) (?:faut|faudrait)(?: aussi| encore)?|(?:bitte|noch|bitte noch)(?=[^.?!]{1,200}"
    r" (?:mitbringen|besorgen|kaufen|einkaufen|holen)[.?!]))\s+([^.?!]{1,400}(?:\.[0-9][^.?!]{0,200})?)",
    re.IGNORECASE,
)
"""Captures a request within a sentence: "on your way home, could you get milk and 2 loaves?"."""

# Tables

COLUMN_HEADERS: dict[str, frozenset[str]] = {
    "amount": _word_set("qty quantity amount count number menge anzahl quantité qté nombre nb"),
    "unit": _word_set("unit units einheit unité"),
    "item": _word_set(
        "item items article product name title description thing ingredient artikel produkt bezeichnung titel was"
        " zutat produit nom désignation ingrédient"
    ),
    "code": _word_set("sku gtin ean barcode artikelnummer artnr code référence ref"),
    "note": _word_set(
        "note notes price remark comment preis bemerkung notiz kommentar prix remarque commentaire shop store"
    ),
}
"""Recognized header names for each column type."""
